// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
)

// DrainStep is how far a task has come in leaving a draining node.
type DrainStep int

// The steps of a task in a drain.
const (
	DrainWaiting   DrainStep = iota // for its turn
	DrainMoving                     // its successor is being prepared, or starts
	DrainStaying                    // it cannot move, and stops after those that can
	DrainFinishing                  // it belongs to a job, and may complete
	DrainStopping
	DrainVacant // it has ended, and its successor does not run
)

// String implements fmt.Stringer.
func (s DrainStep) String() string {
	return [...]string{"waiting", "moving", "staying", "finishing", "stopping", "vacant"}[s]
}

// DrainTask is a task in a drain.
type DrainTask struct {
	ID, Name string
	Step     DrainStep
	Detail   string // for users; may be ""
	// AwaitedMembers names the replicas without which its stop would cost the majority, if any.
	AwaitedMembers string
}

// Drain is the progress of a node's drain.
type Drain struct {
	Tasks  []DrainTask // those that have not ended on the node, by name
	Vacant []DrainTask // those that have, and whose successors do not run
	End    time.Time   // when the last of Tasks is told to stop at the latest; zero if all were
}

// DrainOf returns the progress of a drained node. leader is the ID of the leading node, or "".
func DrainOf(tx store.ReadTx, nodeID, leader string, now time.Time) (Drain, error) {
	var out Drain
	seen := map[string]bool{"": true} // network attachments have no service
	for _, t := range storepeek.TasksOn(tx, nodeID) {
		if seen[t.ServiceID] {
			continue
		}
		seen[t.ServiceID] = true
		out.add(viewOf(tx, t.ServiceID, leader), nodeID, now)
	}
	byName := func(a, b DrainTask) int { return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID)) }
	slices.SortFunc(out.Tasks, byName)
	slices.SortFunc(out.Vacant, byName)
	return out, nil
}

// add adds the tasks that a service has on a node.
func (d *Drain) add(v View, nodeID string, now time.Time) {
	var replicated *snapshot
	if v.Service != nil && v.Service.Spec.GetReplicated() != nil {
		replicated = newSnapshot(v, now)
	}
	for _, t := range v.Tasks {
		if t.NodeID != nodeID || !occupies(t) {
			continue
		}
		row := DrainTask{ID: t.ID, Name: Name(t), Step: DrainStopping}
		if v.Service != nil && t.DesiredState <= api.TaskStateCompleted && draining(v.Nodes[nodeID]) {
			row.Step, row.Detail = drainStep(v, t)
			if replicated != nil && replicated.holdsQuorum(t) {
				row.Step, row.AwaitedMembers = DrainWaiting, replicated.missingMembers(t)
				row.Detail = "to keep a majority of the members serving, it waits for " + row.AwaitedMembers +
					", also after the deadline; --deadline 0s stops it anyway"
			}
			d.End = loop.Later(d.End, v.drainEnd(t, now))
		}
		d.Tasks = append(d.Tasks, row)
	}
	if replicated == nil {
		return
	}
	for _, sl := range replicated.slots {
		live := sl.live()
		if len(live) == 0 || best(live) >= fitRunning {
			continue
		}
		if t := firstOf(sl.tasks, func(t *api.Task) bool { return t.NodeID == nodeID }); t != nil && ended(t) {
			detail := successorText(v, live[0])
			if q := replicated.quorum(); q.lost() && !q.stale {
				detail = "no majority of the members serves, and " + detail
			}
			d.Vacant = append(d.Vacant, DrainTask{ID: t.ID, Name: Name(t), Step: DrainVacant, Detail: detail})
		}
	}
}

// drainStep returns the step of a task on a draining node that was not told to stop.
func drainStep(v View, t *api.Task) (step DrainStep, detail string) {
	switch {
	case !managed(v.Service):
		return DrainFinishing, "a job may run until the deadline"
	case v.keepsHeld(t):
		return DrainWaiting, "its container was stopped, perhaps for a backup, so it stays until it is started, or until the deadline"
	case isGlobal(v.Service):
		return DrainStaying, "a global service stops last"
	case len(traits.OfTask(t).Volumes()) > 0:
		return DrainStaying, "its volume is on this node, so it stops last"
	case traits.OfTask(t).Pinned():
		return DrainStaying, "its directory is on this node, so it stops last"
	case !canMove(v.Service, t, v.Nodes):
		return DrainStaying, "no other node can run it, so it stops last"
	}
	for _, o := range v.Tasks {
		if o.Slot == t.Slot && o.NodeID != t.NodeID && o.DesiredState <= api.TaskStateRunning {
			return DrainMoving, successorText(v, o)
		}
	}
	state := taskstate.Of(t)
	return DrainWaiting, drainError(t, &state)
}

// successorText describes the task that follows one of a draining node.
func successorText(v View, t *api.Task) string {
	text := "its successor is " + strings.ToLower(max(t.Status.State, api.TaskStatePending).String()) // "new" would not say that it waits
	if n := v.Nodes[t.NodeID]; n != nil && n.Description != nil {
		text += " on " + n.Description.Hostname
	}
	if reason := ErrorOf(t); reason != "" {
		text += ": " + reason
	}
	return text
}
