// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"math"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/defaults"

	"satld/internal/model/condition"
	"satld/internal/model/replica"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
)

// cause is why a task should go. This file has what it changes about a replacement.
type cause int

const (
	forUpdate cause = iota // or a rollback
	forCanary
	forDrain
	forShutdown
	forRelief
	forBalance
	forAbsence
)

// String implements fmt.Stringer.
func (c cause) String() string {
	return [...]string{
		"slot is updated", "slot gets a canary", "task leaves a draining node", "task leaves a node that shuts down",
		"task is unhealthy", "task moves to another node", "absent task is replaced",
	}[c]
}

// watchesSuccessor reports whether the replacement fails with its successor. Other successors are restarted like any task.
func (c cause) watchesSuccessor() bool {
	switch c {
	case forDrain, forShutdown, forRelief, forBalance:
		return true
	}
	return false
}

// mark records on a new successor what it is for, in the form that earlier releases read.
func (r replacement) mark(state *taskstate.State) {
	switch r.cause {
	case forUpdate, forCanary:
		state.Rollout.ID = r.rollout.id
	case forDrain, forShutdown, forRelief:
		state.Drain.StandsInFor = r.old.ID
	case forBalance:
		state.Rebalance.Replaces = r.old.ID
	case forAbsence: // the old task has the mark
	}
}

func (r replacement) overlaps() bool { return r.old == nil || r.mayOverlap(r.old, r.cause) }

// mayOverlap reports whether a task's successor starts before the task stops.
func (s *snapshot) mayOverlap(old *api.Task, c cause) bool {
	switch c {
	case forUpdate, forCanary:
		return s.rollout.config.startFirst // newSnapshot has applied mustStopFirst
	case forAbsence:
		return true // nothing can stop it
	}
	if s.mustStopFirst(old) {
		return false
	}
	d := traits.OfTask(old)
	if c == forBalance { // the user has asked for the overlap, and the target is another node
		return !d.Pinned() && !d.Roams() && !d.Members
	}
	// Copies of one version already run side by side, but one more may not fit on the same node.
	besideReplicas := c != forRelief && s.replicas() > 1
	return d.AllowsStandIn() && (besideReplicas || s.updateConfig().startFirst)
}

// mustStopFirst reports whether the description of the service, with what a task's node has seen, rules out the preset's order.
func (s *snapshot) mustStopFirst(t *api.Task) bool {
	if s.migration {
		return true
	}
	if replica.Of(t) == "" && s.replicas() != 1 {
		return false // nothing does, and large services are spared the work
	}
	overruled := s.updateConfig().startFirst && condition.Describe(&s.Service.Spec, t).Order == traits.StopFirst
	return overruled || traits.OfTask(t).MustStopFirst()
}

// windowShare limits the monitoring window of one move to 1/windowShare of the drain's
// deadline, so that a long update delay does not use it up.
const windowShare = 10

// window returns how long the successor must serve. watched is false if the old task cannot wait for that, or is of no use.
func (r replacement) window() (window time.Duration, watched bool) {
	switch r.cause {
	case forUpdate, forCanary:
		return r.rollout.config.window, true
	case forDrain:
		return min(r.updateConfig().window, drainLimit(r.Nodes[r.old.NodeID])/windowShare), true
	case forBalance:
		return r.updateConfig().window, r.old != nil && serving(r.old)
	}
	return 0, false
}

// updateConfig returns the update configuration. It also applies after a rollback.
func (s *snapshot) updateConfig() rolloutConfig {
	c := configOf(s.Service.Spec.Update, defaults.Service.Update)
	c.parallelism = cmp.Or(c.parallelism, math.MaxInt)
	return c
}
