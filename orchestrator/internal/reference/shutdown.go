// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// asDrained returns a node that shuts down as a drained one. It stops its tasks itself, in its own order and time, so the
// drain only starts stand-ins, all at once, and stops the tasks whose stand-ins serve.
func asDrained(n *api.Node) *api.Node {
	n = n.Copy()
	n.Spec.Availability = api.NodeAvailabilityDrain
	if n.Spec.Annotations.Labels == nil {
		n.Spec.Annotations.Labels = map[string]string{}
	}
	n.Spec.Annotations.Labels[LabelDrainDeadline] = "24h"
	return n
}

// shutsDown reports whether a task's node has announced its shutdown.
func (v View) shutsDown(t *api.Task) bool { return swarmspec.ShutsDown(v.Nodes[t.NodeID]) }

// markStaying tells nodes that shut down which of their tasks need not wait for a stand-in. next is when one may have
// waited for a node for too long.
func (d drainPlanner) markStaying() (changes []Change, next time.Time) {
	for _, sl := range d.slots {
		for _, t := range sl.live() {
			waits := d.shutsDown(t) && d.lingers(t)
			if !waits || d.stateOf(t).Drain.Stays {
				continue
			}
			if d.awaitsMember(t) {
				continue // the node limits this wait
			}
			if d.expectsStandIn(sl, t) {
				unplaced := d.unplacedAt(d.successorOf(sl, t))
				if !reached(unplaced, d.now) {
					next = earliest(next, unplaced)
					continue
				}
			}
			staying := taskstate.With(t, func(state *taskstate.State) { state.Drain.Stays = true })
			changes = append(changes, Change{Reason: "task stays on a node that shuts down", Update: []*api.Task{staying}})
		}
	}
	return changes, next
}

// expectsStandIn reports whether a stand-in may serve before a task stops.
func (d drainPlanner) expectsStandIn(sl *slot, t *api.Task) bool {
	return d.wantsStandIn(sl, t) && d.mayOverlap(t, forShutdown)
}

// successorOf returns the stand-in of a task, or else the new task that a rollout starts in its slot. It may be nil.
func (d drainPlanner) successorOf(sl *slot, t *api.Task) *api.Task {
	if standIn := sl.standInFor(t); standIn != nil || !d.outdated[t.ID] {
		return standIn
	}
	return progressOf(sl, d.snapshot).new
}

// placementTime is how long the scheduler gets to find a node for a stand-in, after the nodes have last changed.
const placementTime = time.Second

// unplacedAt returns when it is certain that a stand-in, which may be nil, finds no node. It is zero if it has one, or
// if nodes have yet to find a new leader.
func (d drainPlanner) unplacedAt(standIn *api.Task) time.Time {
	if standIn == nil || standIn.Status.State >= api.TaskStateAssigned {
		return time.Time{}
	}
	at := createdAt(standIn)
	for _, n := range d.Nodes {
		if n.Status.State == api.NodeStatus_UNKNOWN {
			return time.Time{}
		}
		at = loop.Later(at, swarmspec.Time(n.Meta.UpdatedAt))
	}
	return at.Add(placementTime)
}

// lasting returns tasks without those that are about to end with their machine, so that no service starts after them.
func lasting(tasks []*api.Task, node func(id string) *api.Node) []*api.Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool { return occupies(t) && swarmspec.ShutsDown(node(t.NodeID)) })
}
