// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"cmp"
	"slices"

	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/condition"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// This file says which pools a task with watched sockets may join, by the evidence of its judge.

// ProbedPorts returns the TCP ports that are open while the task's probes pass.
func (r Record) ProbedPorts() (ports []uint16) {
	for _, s := range r.Probing().All() {
		if s.Kind.Connects() && s.Action != healthcheck.None {
			ports = append(ports, cmp.Or(s.Port, r.RoutePort()))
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
	if !r.Rules().Traffic.WatchesSockets || r.TaskID == "" {
		return closed
	}
	unseen := r.Sockets == taskhealth.SocketsUnseen
	if closed = r.Closed.Set(); unseen && (r.HasUnprobedPort() || r.Route().Unprobed) {
		closed.Extent = condition.AllPorts
	}
	noSignOfServer := unseen && !r.HasOutsideClients() && !r.Accepts
	listensElsewhere := r.Closed != nil && len(r.Closed.Instead) > 0
	switch {
	case closed.Extent != condition.AllPorts && !noSignOfServer:
	case r.AwaitsProof() && r.Replaces != "":
		closed.Extent = condition.AllPools
	case !r.Probing().GatesRunning && !listensElsewhere: // clients may need its other ports
		closed.Extent = condition.NoServer
	}
	return closed
}

// TakesOver returns condition.Standing.Replaces. A task that has struggled shares its traffic instead.
func (r Record) TakesOver() (containerID string) {
	if r.Replaces == "" || r.Struggled || !r.Accepts || !r.Phase.Passed() {
		return ""
	}
	return swarmspec.ContainerID(r.Replaces)
}

// MayBeCold reports whether a rollout that proves its release has just brought the task, and may be about to bring more.
func (r Record) MayBeCold() bool {
	return r.AwaitsProof() || r.Rules().Rollout.Proves && r.Replaces != ""
}
