// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"satld/healthcheck"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

// LabelParallelism is the service label that limits how many unhealthy tasks of
// the service are replaced at a time (case budget-7).
const LabelParallelism = healthcheck.LabelReplaceParallelism

// LabelProxyProtocol is the service label that makes published TCP ports begin each connection
// with a PROXY protocol header. Tasks are replaced when it changes.
const LabelProxyProtocol = swarmspec.LabelProxyProtocol

// Labels of tasks (Task.Annotations.Labels), for programs that read the store. Each holds the field of
// [taskstate.State] that is named beside it, and satld's own code uses that field. Times are RFC 3339 with nanoseconds, in UTC.
const (
	LabelCount          = restart.LabelCount            // Restart.Used.Count
	LabelTimes          = restart.LabelTimes            // Restart.Used.Times, as Unix milliseconds separated by commas
	LabelDue            = taskstate.LabelDue            // Restart.DueAt
	LabelFailing        = taskstate.LabelFailing        // Restart.FailingSince
	LabelEnd            = taskstate.LabelEnd            // Restart.End: "none" or "complete"
	LabelExhausted      = taskstate.LabelExhausted      // Restart.ExhaustedBudget
	LabelRollout        = taskstate.LabelRollout        // Rollout.ID
	LabelProven         = taskstate.LabelProven         // Rollout.ProvenAt
	LabelFailed         = taskstate.LabelFailed         // Rollout.FailedIn
	LabelReason         = taskstate.LabelReason         // Rollout.FailureReason
	LabelStopped        = taskstate.LabelStopped        // Stop.OrderedAt
	LabelGranted        = taskstate.LabelGranted        // Stop.GrantedAt
	LabelMoves          = taskstate.LabelMoves          // Rebalance.Replaces
	LabelMoveFailed     = taskstate.LabelMoveFailed     // Rebalance.FailedAt
	LabelPreviousLimits = taskstate.LabelPreviousLimits // Resize.Previous: bytes of memory, nano-CPUs and processes, separated by spaces
	LabelRefusedLimits  = taskstate.LabelRefusedLimits  // Resize.Refused, in the same form
	LabelVolume         = taskstate.LabelVolume         // Volume.Name
	LabelVolumeNode     = taskstate.LabelVolumeNode     // Volume.NodeID
	LabelVolumeHost     = taskstate.LabelVolumeHost     // Volume.Hostname
	LabelVolumeLost     = taskstate.LabelVolumeLost     // Volume.LostReason
	LabelAwaits         = taskstate.LabelAwaits         // Awaits, separated by commas
)
