// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
)

// This file decides which new tasks need a window. With a derived window, a rollout proves its release, and not each replica.
//
// For example, six replicas are updated. The first new task serves for the whole window. The other five are then proven
// as soon as they accept clients. If the first one was overloaded while it warmed up, each of them gets the window too.

// recheckWindow is the window of a release that has completed before. It may no longer work, as after a migration,
// but meanwhile the release that the user wants to be rid of keeps serving.
const recheckWindow = 5 * time.Second

func (s *Snapshot) findInWaves() bool {
	if !s.ProvesOnce() || s.isTroubled() {
		return false
	}
	proven := slices.ContainsFunc(s.Progress(), func(p *Progress) bool {
		return s.began(p) && p.New.State.Rollout.Proven() && p.New.Reported == Serving
	})
	// The tasks that an automatic rollback stops are not worth keeping.
	return proven || s.Rollout.Trigger == rolloutstate.Automatic && s.returnsToCompleted()
}

// Window returns how long a new task must serve, unless it follows a proof.
func (s *Snapshot) Window() time.Duration {
	if s.Rollout.IsRollback() && s.ProvesOnce() && !s.isTroubled() && s.returnsToCompleted() {
		return min(s.Rollout.Config.Window, recheckWindow)
	}
	return s.Rollout.Config.Window
}

// began reports whether this rollout has created the new task of a slot.
func (s *Snapshot) began(p *Progress) bool {
	return p.New != nil && p.New.State.Rollout.ID == s.Rollout.ID
}

func (s *Snapshot) isTroubled() bool {
	return slices.ContainsFunc(s.Progress(), func(p *Progress) bool { return s.began(p) && p.New.isTroubled() })
}

// ProvesOnce reports whether satld has chosen the rollout's window, and tasks are replaced without a gap.
func (s *Snapshot) ProvesOnce() bool {
	window := policy.UpdateMonitor
	if s.Rollout.IsRollback() {
		window = policy.RollbackMonitor
	}
	if !s.Rollout.Active() || s.Canaries.Holds || !s.Policy.Derived.Has(window) || s.Rollout.Config.Delayed {
		return false
	}
	return s.Rollout.Overlaps && !s.HasMembers()
}

// isTroubled reports whether a new task gives reason to doubt that a service can afford more of them at once.
func (t *Task) isTroubled() bool {
	c := condition.Of(t.Task)
	return t.Runs() && (c.Struggled || c.Unhealthy() || c.Overload != condition.NoOverload) || t.State.Rollout.Failed()
}

// returnsToCompleted reports whether the service's spec is that of a revision whose rollout has completed.
func (s *Snapshot) returnsToCompleted() bool {
	h := revision.Read(s.Tx, s.Service)
	return slices.ContainsFunc(h, func(r revision.Revision) bool {
		return r.Outcome == revision.Completed && revision.Same(r.Spec, &s.Service.Spec)
	})
}

// FollowsProof reports whether a sound successor needs no window. old are the tasks that it replaces.
func (t *Task) FollowsProof(old List) bool {
	followsGap := len(old) == 0 && t.s.Rollout.Updating() // as when the derived order has given way
	if !t.s.InWaves() || followsGap || mustStopFirst(t) || t.LacksPortOf(old) {
		return false
	}
	hasNoClients := old.Any(func(o *Task) bool { return condition.Of(o.Task).NoListener })
	return hasNoClients || condition.Of(t.Task).Accepts
}

// LacksPortOf reports whether a task does not listen on a published port, or for a route, which one of some others serves.
func (t *Task) LacksPortOf(others List) bool {
	ports := condition.Of(t.Task).Ports
	if ports == nil {
		return false
	}
	closed := ports.Set()
	return others.Any(func(o *Task) bool {
		if o.Reported != Serving {
			return false
		}
		old := condition.Of(o.Task)
		if ports.HasRoute() && old.RoutePort != 0 && !old.Ports.HasRoute() {
			return true
		}
		alsoClosed := old.Ports.Set()
		return publishes(o, func(p condition.Port) bool { return closed.HasPort(p) && !alsoClosed.HasPort(p) })
	})
}

func publishes(t *Task, matches func(condition.Port) bool) bool {
	return t.Endpoint != nil && slices.ContainsFunc(t.Endpoint.Ports, func(p *api.PortConfig) bool {
		return matches(condition.Port{UDP: p.Protocol == api.ProtocolUDP, Number: uint16(p.PublishedPort)}) //nolint:gosec // the API limits ports
	})
}

// AwaitsPort reports whether a new task with watched sockets listens on none of its published ports, or not for its routes,
// while its predecessor does. Stopping that would be an outage.
func (t *Task) AwaitsPort() bool {
	if t.State.Rollout.Replaces == "" || !t.Unproven() || !t.Runs() {
		return false
	}
	ports := condition.Of(t.Task).Ports
	return ports != nil && (!ports.Some || ports.HasRoute()) && t.LacksPortOf(t.Slot.Live.Without(t))
}

// AwaitsListener reports whether a new task without a probe or a published port does not listen yet, while its
// predecessor does. The release may no longer be meant to, so that only prolongs the window of its first task.
func (t *Task) AwaitsListener() bool {
	c := condition.Of(t.Task)
	if t.State.Rollout.Replaces == "" || !t.Unproven() || !c.NoListener || c.Accepts {
		return false
	}
	listens := func(o *Task) bool { return o.Reported == Serving && o.WasServer() && !hasNoClients(o) }
	if !t.Slot.Live.Without(t).Any(listens) {
		return false
	}
	return !slices.ContainsFunc(t.s.Progress(), func(p *Progress) bool {
		// One that has just been restarted has yet to listen too.
		return t.s.began(p) && p.New.State.Rollout.Proven() && p.New.State.Rollout.Replaces != "" && condition.Of(p.New.Task).NoListener
	})
}
