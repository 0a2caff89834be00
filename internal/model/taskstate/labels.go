// SPDX-License-Identifier: BSD-2-Clause

package taskstate

import (
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/liveness"
	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
)

// The labels that hold a State, beside those of packages restart, facts and liveness. Their names and formats never change:
// a manager of an earlier release may become leader at any time, and continues from them.
const (
	LabelDue       = "satl.restart.due"
	LabelFailing   = "satl.restart.failing-since"
	labelExcusedBy = "satl.restart.excused-by"
	LabelEnd       = "satl.restart.end"
	LabelExhausted = "satl.restart.exhausted"

	LabelRollout  = "satl.rollout"
	LabelProven   = "satl.rollout.proven"
	LabelFailed   = "satl.rollout.failed"
	LabelReason   = "satl.rollout.reason"
	labelPace     = "satl.rollout.pace"
	LabelCanary   = "satl.rollout.canary"
	labelPromoted = "satl.rollout.promoted"
	LabelReplaces = "satl.rollout.replaces"
	LabelDataOf   = "satl.rollout.data-of"
	labelDataFits = "satl.rollout.data-fits"

	LabelStopped   = "satl.stopped"
	LabelGranted   = "satl.replace.granted"
	labelMisplaced = "satl.misplaced"
	labelEvicted   = "satl.evicted"
	labelSuspended = "satl.suspended"

	labelDraining      = "satl.drain.since"
	labelStandInFailed = "satl.drain.failed"
	labelStandInError  = "satl.drain.error"
	LabelStays         = "satl.shutdown.stays"
	labelStandIn       = "satl.drain.replaces"
	labelRelocated     = "satl.drain.relocated"

	LabelMoves      = "satl.rebalance.moves"
	labelMovedTo    = "satl.rebalance.node"
	LabelMoveFailed = "satl.rebalance.failed"

	labelRefusals = "satl.placement.refusals"
	labelInPlace  = "satl.placement.in-place"

	LabelPreviousLimits = "satl.limits.previous"
	LabelRefusedLimits  = "satl.limits.refused"

	LabelVolume     = "satl.volume"
	LabelVolumeNode = "satl.volume.node"
	LabelVolumeHost = "satl.volume.host"
	LabelVolumeLost = "satl.volume.lost"

	labelSpecVersion = "satl.spec.version"
	labelPlatforms   = "satl.placement.platforms"

	labelBegan       = "satl.job.began"
	LabelInterrupted = "satl.job.interrupted"
	labelTimedOut    = "satl.job.timed-out"

	LabelAwaits = "satl.start.awaits"
)

// Of decodes the state of a task. A time or number that is invalid counts as absent.
func Of(t *api.Task) (s State) {
	for key, value := range t.Annotations.Labels {
		s.decode(key, value)
	}
	s.Restart.Used = restart.TallyOf(t.Annotations.Labels) // nodes read it too
	return s
}

// Suspended returns Stop.Suspended from the labels of a task.
func Suspended(labels map[string]string) bool { return labels[labelSuspended] != "" }

// Update changes the state of a task, which must not be shared with the store. It writes only the labels whose
// fields change, so it keeps labels and values that it does not know.
func Update(t *api.Task, change func(*State)) {
	s := Of(t)
	before := s.encode()
	change(&s)
	for i, l := range s.encode() {
		if l == before[i] {
			continue
		}
		if !l.present {
			delete(t.Annotations.Labels, l.key)
			continue
		}
		if t.Annotations.Labels == nil {
			t.Annotations.Labels = map[string]string{}
		}
		t.Annotations.Labels[l.key] = l.value
	}
}

// With returns a copy of a task with a changed state.
func With(t *api.Task, change func(*State)) *api.Task {
	t = t.Copy()
	Update(t, change)
	return t
}

// decode sets the field that a label holds, if any.
func (s *State) decode(key, value string) {
	switch key {
	case LabelDue:
		s.Restart.DueAt = parseTime(value)
	case LabelFailing:
		s.Restart.FailingSince = parseTime(value)
	case labelExcusedBy:
		s.Restart.ExcusedBy = value
	case facts.LabelLasted:
		s.Restart.Lasted = value != ""
	case LabelEnd:
		s.Restart.End = parseEnd(value)
	case LabelExhausted:
		s.Restart.ExhaustedBudget = value

	case LabelRollout:
		s.Rollout.ID = rolloutstate.ID(value)
	case LabelProven:
		s.Rollout.ProvenAt = parseTime(value)
	case LabelFailed:
		s.Rollout.FailedIn = rolloutstate.ID(value)
	case LabelReason:
		s.Rollout.FailureReason = value
	case labelPace:
		s.Rollout.Pace = Pace(value)
	case LabelCanary:
		s.Rollout.Canary = Canary(value)
	case labelPromoted:
		s.Rollout.PromotedAt = parseTime(value)
	case LabelReplaces:
		s.Rollout.Replaces = value
	case LabelDataOf:
		s.Rollout.DataOf = value
	case labelDataFits:
		s.Rollout.DataFits = Program(value)

	case LabelStopped:
		s.Stop.OrderedAt = parseTime(value)
	case LabelGranted:
		s.Stop.GrantedAt = parseTime(value)
	case labelMisplaced:
		s.Stop.Misplaced = value != ""
	case labelEvicted:
		s.Stop.Evicted = value != ""
	case labelSuspended:
		s.Stop.Suspended = value != ""

	case labelDraining:
		s.Drain.Since = parseTime(value)
	case labelStandInFailed:
		s.Drain.StandInFailedAt = parseTime(value)
	case labelStandInError:
		s.Drain.StandInError = value
	case LabelStays:
		s.Drain.Stays = value != ""
	case labelStandIn:
		s.Drain.StandsInFor = value
	case labelRelocated:
		s.Drain.Relocated = value != ""

	case LabelMoves:
		s.Rebalance.Replaces = value
	case labelMovedTo:
		s.Rebalance.NodeID = value
	case LabelMoveFailed:
		s.Rebalance.FailedAt = parseTime(value)

	case labelRefusals:
		s.Placement.Refusals = parseRefusals(value)
	case labelInPlace:
		s.Placement.InPlace = value != ""

	case LabelPreviousLimits:
		s.Resize.Previous = parseLimits(value)
	case LabelRefusedLimits:
		s.Resize.Refused = parseLimits(value)

	case LabelVolume:
		s.Volume.Name = value
	case LabelVolumeNode:
		s.Volume.NodeID = value
	case LabelVolumeHost:
		s.Volume.Hostname = value
	case LabelVolumeLost:
		s.Volume.LostReason = value

	case labelSpecVersion:
		s.Origin.SpecVersion = parseVersion(value)
	case labelPlatforms:
		s.Origin.PlatformsChanged, s.Origin.Platforms = true, ParsePlatforms(value)

	case labelBegan:
		s.Job.RunBeganAt = parseTime(value)
	case LabelInterrupted:
		s.Job.Interruption = value
	case labelTimedOut:
		s.Job.TimedOut = value != ""

	case LabelAwaits:
		s.Awaits = depends.List(value)
	case liveness.LabelAbsent:
		s.Absent = value != ""
	}
}

// label is the stored form of one field.
type label struct {
	key, value string
	present    bool
}

// optional returns a label that is absent if its value is empty.
func optional(key, value string) label { return label{key: key, value: value, present: value != ""} }

// encode returns the labels of all fields, always in the same order.
func (s *State) encode() []label {
	return []label{
		optional(restart.LabelCount, formatCount(s.Restart.Used.Count)),
		optional(restart.LabelInRow, formatCount(s.Restart.Used.InRow)),
		optional(restart.LabelTimes, formatMillis(s.Restart.Used.Times)),
		optional(LabelDue, formatTime(s.Restart.DueAt)),
		optional(LabelFailing, formatTime(s.Restart.FailingSince)),
		optional(labelExcusedBy, s.Restart.ExcusedBy),
		optional(facts.LabelLasted, formatFlag(s.Restart.Lasted)),
		optional(LabelEnd, formatEnd(s.Restart.End)),
		optional(LabelExhausted, s.Restart.ExhaustedBudget),

		optional(LabelRollout, string(s.Rollout.ID)),
		optional(LabelProven, formatTime(s.Rollout.ProvenAt)),
		optional(LabelFailed, string(s.Rollout.FailedIn)),
		optional(LabelReason, s.Rollout.FailureReason),
		optional(labelPace, string(s.Rollout.Pace)),
		optional(LabelCanary, string(s.Rollout.Canary)),
		optional(labelPromoted, formatTime(s.Rollout.PromotedAt)),
		optional(LabelReplaces, s.Rollout.Replaces),
		optional(LabelDataOf, s.Rollout.DataOf),
		optional(labelDataFits, string(s.Rollout.DataFits)),

		optional(LabelStopped, formatTime(s.Stop.OrderedAt)),
		optional(LabelGranted, formatTime(s.Stop.GrantedAt)),
		optional(labelMisplaced, formatFlag(s.Stop.Misplaced)),
		optional(labelEvicted, formatFlag(s.Stop.Evicted)),
		optional(labelSuspended, formatFlag(s.Stop.Suspended)),

		optional(labelDraining, formatTime(s.Drain.Since)),
		optional(labelStandInFailed, formatTime(s.Drain.StandInFailedAt)),
		optional(labelStandInError, s.Drain.StandInError),
		optional(LabelStays, formatFlag(s.Drain.Stays)),
		optional(labelStandIn, s.Drain.StandsInFor),
		optional(labelRelocated, formatFlag(s.Drain.Relocated)),

		optional(LabelMoves, s.Rebalance.Replaces),
		optional(labelMovedTo, s.Rebalance.NodeID),
		optional(LabelMoveFailed, formatTime(s.Rebalance.FailedAt)),

		optional(labelRefusals, formatCount(uint64(s.Placement.Refusals))),
		optional(labelInPlace, formatFlag(s.Placement.InPlace)),

		optional(LabelPreviousLimits, formatLimits(s.Resize.Previous)),
		optional(LabelRefusedLimits, formatLimits(s.Resize.Refused)),

		optional(LabelVolume, s.Volume.Name),
		optional(LabelVolumeNode, s.Volume.NodeID),
		optional(LabelVolumeHost, s.Volume.Hostname),
		optional(LabelVolumeLost, s.Volume.LostReason),

		optional(labelSpecVersion, formatVersion(s.Origin.SpecVersion)),
		// An empty value means that the spec allows any platform.
		{key: labelPlatforms, value: FormatPlatforms(s.Origin.Platforms), present: s.Origin.PlatformsChanged},

		optional(labelBegan, formatTime(s.Job.RunBeganAt)),
		optional(LabelInterrupted, s.Job.Interruption),
		optional(labelTimedOut, formatFlag(s.Job.TimedOut)),

		optional(LabelAwaits, strings.Join(s.Awaits, ", ")),
		optional(liveness.LabelAbsent, formatFlag(s.Absent)),
	}
}
