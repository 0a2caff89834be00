// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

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
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/guard"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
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
func DrainOf(tx store.ReadTx, nodeID, leader string, now time.Time) Drain {
	var out Drain
	for _, serviceID := range servicesOf(storepeek.TasksOn(tx, nodeID)) {
		out.add(snapshot.New(view.Of(tx, serviceID, leader), now), nodeID)
	}
	byName := func(a, b DrainTask) int { return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID)) }
	slices.SortFunc(out.Tasks, byName)
	slices.SortFunc(out.Vacant, byName)
	return out
}

// add adds the tasks that a service has on a node.
func (d *Drain) add(s *snapshot.Snapshot, nodeID string) {
	onNode := func(t *snapshot.Task) bool { return t.NodeID == nodeID }
	for _, t := range s.Tasks.Only(onNode) {
		if !task.Occupies(t.Task) {
			continue
		}
		row := DrainTask{ID: t.ID, Name: task.Name(t.Task), Step: DrainStopping}
		if t.Has(cause.Drain) && !task.Canceled(t.Task) {
			row.Step, row.Detail = drainStep(s, t)
			if refusal := guard.Ask(s, t, cause.Drain); refusal != nil && refusal.AwaitedMembers != "" {
				row.Step, row.AwaitedMembers = DrainWaiting, refusal.AwaitedMembers
				row.Detail = refusal.String() + ", also after the deadline; --deadline 0s stops it anyway"
			}
			d.End = loop.Later(d.End, t.DrainEnd())
		}
		d.Tasks = append(d.Tasks, row)
	}
	if s.Service == nil || s.Service.Spec.GetReplicated() == nil {
		return
	}
	for _, sl := range s.Slots {
		t := sl.Tasks.First(onNode)
		if t == nil || t.Role != snapshot.Ended || len(sl.Live) == 0 || sl.Live.Runs() {
			continue
		}
		detail := successorText(sl.Live[0])
		if q := s.Quorum(); q.Lost() && !q.Stale {
			detail = "no majority of the members serves, and " + detail
		}
		d.Vacant = append(d.Vacant, DrainTask{ID: t.ID, Name: task.Name(t.Task), Step: DrainVacant, Detail: detail})
	}
}

// drainStep returns the step of a task on a draining node that was not told to stop.
func drainStep(s *snapshot.Snapshot, t *snapshot.Task) (step DrainStep, detail string) {
	switch {
	case !specs.Managed(s.Service):
		return DrainFinishing, "a job may run until the deadline"
	case t.StaysHeld():
		return DrainWaiting, "its container was stopped, perhaps for a backup, so it stays until it is started, or until the deadline"
	case s.Global:
		return DrainStaying, "a global service stops last"
	case len(traits.OfTask(t.Task).Volumes()) > 0:
		return DrainStaying, "its volume is on this node, so it stops last"
	case traits.OfTask(t.Task).Has(traits.FixedAddress):
		return DrainStaying, "its fixed address is on this node, so it stops last"
	case traits.OfTask(t.Task).Pinned():
		return DrainStaying, "its directory is on this node, so it stops last"
	case !view.CanMove(s.Service, t.Task, s.Nodes):
		return DrainStaying, "no other node can run it, so it stops last"
	}
	for _, o := range s.Tasks {
		if o.Slot == t.Slot && o.NodeID != t.NodeID && !task.ToldToStop(o.Task) {
			return DrainMoving, successorText(o)
		}
	}
	return DrainWaiting, drainError(t.Task, t.State)
}

// successorText describes the task that follows one of a draining node.
func successorText(t *snapshot.Task) string {
	text := "its successor is " + strings.ToLower(max(t.Status.State, api.TaskStatePending).String()) // "new" would not say that it waits
	if t.Node != nil && t.Node.Description != nil {
		text += " on " + t.Node.Description.Hostname
	}
	if why := ErrorOf(t.Task); why != "" {
		text += ": " + why
	}
	return text
}

// drainError returns why a running task has not left its draining node yet, if a stand-in failed.
func drainError(t *api.Task, state *taskstate.State) string {
	if state.Drain.StandInError == "" || t.DesiredState != api.TaskStateRunning {
		return ""
	}
	return "a successor on another node failed: " + state.Drain.StandInError
}
