// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"slices"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// This file has the evidence that a task with the preset can take clients.

// Sockets is what is known about the sockets behind a task's published ports. Records store the numbers.
type Sockets int

// The states of that knowledge.
const (
	SocketsUnseen     Sockets = iota // none has been seen in this run, and it is too early to report that
	SocketsCompared                  // Record.Closed has the result
	SocketsUnreadable                // they cannot be told from those of others
)

// ProbedPorts returns the TCP ports that are open while the task's probes pass.
func (r Record) ProbedPorts() (ports []uint16) {
	for _, s := range r.Probing().All() {
		if s.Kind.Connects() && s.Action != healthcheck.None {
			ports = append(ports, s.Port)
		}
	}
	return ports
}

// HasUnprobedPort reports whether a published port may be closed although the task's probes pass.
func (r Record) HasUnprobedPort() bool {
	if len(r.Ports) == 0 {
		return false
	}
	probed := r.ProbedPorts()
	return slices.ContainsFunc(r.Ports, func(p redirect.Port) bool { return p.Proto != "tcp" || !slices.Contains(probed, p.Target) })
}

// ClosedPools returns condition.Standing.Closed.
func (r Record) ClosedPools() (closed condition.Closed) {
	if !r.Preset || r.TaskID == "" {
		return closed
	}
	if closed = r.Closed.Set(); r.awaitsSockets() {
		closed.Extent = condition.AllPorts
	}
	// Other tasks keep their service's name: a member may need it to join, and open its port only then.
	if closed.Extent == condition.AllPorts && r.AwaitsProof() && r.Replaces != "" {
		closed.Extent = condition.AllPools
	}
	return closed
}

func (r Record) awaitsSockets() bool { return r.Sockets == SocketsUnseen && r.HasUnprobedPort() }

// accepts returns condition.Condition.Accepts.
func (r Record) accepts() bool {
	if !r.Phase.Passed() || r.awaitsSockets() {
		return false
	}
	hasPassed := slices.ContainsFunc(r.Probing().All(), healthcheck.Settings.GatesRunning) && !r.Live.Waived
	listens := r.Sockets == SocketsCompared && (r.Closed == nil || r.Closed.Some)
	return hasPassed || listens
}

// TakesOver returns condition.Standing.Replaces. A task that has struggled shares its traffic instead.
func (r Record) TakesOver() (containerID string) {
	if r.Replaces == "" || r.Struggled || !r.accepts() {
		return ""
	}
	return swarmspec.ContainerID(r.Replaces)
}

// MayBeCold reports whether a rollout with the preset has just brought the task, and may be about to bring more.
func (r Record) MayBeCold() bool { return r.AwaitsProof() || r.Preset && r.Replaces != "" }

// BeginsToStruggle reports whether Struggled has to be set.
func (r Record) BeginsToStruggle() bool {
	if r.Struggled || !r.MayBeCold() || !r.Phase.Passed() || r.Phase.Stops() {
		return false
	}
	failsProbe := r.FailingProbes > 0 && !r.Live.Waived
	lapses := r.Advisory.Passed && r.Advisory.Lacks()
	return failsProbe || lapses || r.Failing != "" || r.Load != condition.Calm
}
