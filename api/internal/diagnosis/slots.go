// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/objects"
	"satld/internal/model/condition"
	"satld/internal/model/jobrun"
	"satld/internal/model/liveness"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// slot is a slot of a service, or a node of a global one.
type slot struct {
	task      *api.Task // the newest one that should run, or else the one that ended last
	failed    *api.Task // task if it has failed, or else its predecessor if that has; may be nil
	excused   *api.Task // its predecessor, if that has failed before a dependency was up; may be nil
	serving   uint64    // 2 while a new task serves beside the old one
	completed bool      // it ended as intended
	onlyExits bool      // none of its last two failures was that of a probe
	relapse   relapse

	// failingSince is when the failures began from which it has not recovered, or zero.
	failingSince time.Time
	changed      time.Time // when any of its tasks last was
}

// slotsOf returns the slots that have or should have one of the tasks, in order. It changes the slice.
func (in *Input) slotsOf(tasks []*api.Task) (all []slot) {
	tasks = slices.DeleteFunc(tasks, func(t *api.Task) bool {
		abandoned := in.Service.JobStatus != nil && jobrun.Abandoned(in.Service) && !jobrun.Active(t)
		return t.DesiredState == api.TaskStateRemove || !jobrun.Current(in.Service, t) || abandoned
	})
	slices.SortFunc(tasks, func(a, b *api.Task) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), cmp.Compare(in.slotKey(a.Slot, a.NodeID), in.slotKey(b.Slot, b.NodeID)), created(b).Compare(created(a)), cmp.Compare(a.ID, b.ID))
	})
	for len(tasks) > 0 {
		n := 1
		for n < len(tasks) && in.slotKey(tasks[n].Slot, tasks[n].NodeID) == in.slotKey(tasks[0].Slot, tasks[0].NodeID) {
			n++
		}
		if s, ok := in.slotOf(tasks[:n]); ok {
			all = append(all, s)
		}
		tasks = tasks[n:]
	}
	return all
}

// slotKey returns what the tasks of a slot share. The slots of a replicated job begin at 0.
func (in *Input) slotKey(slot uint64, nodeID string) string {
	if slot == 0 && in.Service.Spec.GetReplicatedJob() == nil {
		return nodeID
	}
	return strconv.FormatUint(slot, 10)
}

// representative returns the index of the task that says most about a slot, or -1 if the slot needs none. The newest tasks come first.
func (in *Input) representative(tasks []*api.Task) int {
	i := slices.IndexFunc(tasks, func(t *api.Task) bool { return t.DesiredState <= api.TaskStateCompleted && !liveness.Absent(t) })
	if i < 0 {
		if i = 0; !in.givenUp(tasks[0]) {
			// An update may have stopped a restart of the old version that is younger than the new task.
			i = slices.IndexFunc(tasks, func(t *api.Task) bool { return !in.outdated(t) })
		}
		if i < 0 || !in.givenUp(tasks[i]) {
			return -1
		}
	}
	notServing := func(t *api.Task) bool {
		return t.DesiredState <= api.TaskStateRunning && t.Status.State <= api.TaskStateRunning && !in.serves(t) && !liveness.Absent(t)
	}
	prefer := func(better func(*api.Task) bool) {
		if j := slices.IndexFunc(tasks, better); j >= 0 {
			i = j
		}
	}
	if u := in.Service.UpdateStatus; u != nil && len(tasks) > 1 && in.outdated(tasks[i]) {
		// An old task must not hide a new one that does not serve, or that has given up in an update that continued.
		prefer(func(t *api.Task) bool {
			return (notServing(t) && in.serves(tasks[i]) || u.CompletedAt != nil && failed(t) && in.givenUp(t)) && !in.outdated(t)
		})
	}
	if awaitsTurn(tasks[i], in.Now) {
		// The task that still runs in its place says more about an outage.
		prefer(func(t *api.Task) bool {
			return notServing(t) && t.DesiredState == api.TaskStateRunning && t.Status.State == api.TaskStateRunning
		})
	}
	if state := tasks[i].Status.State; state >= api.TaskStateReady && state < api.TaskStateRunning && task.FailingSince(tasks[i]).IsZero() {
		// An unhealthy task stays the problem of its slot until its successor serves, unless that brings a new version.
		prefer(func(t *api.Task) bool {
			return notServing(t) && t.Status.State == api.TaskStateRunning && condition.Of(t).Unhealthy() && !in.outdated(t)
		})
	}
	return i
}

// slotOf returns the slot of tasks, which are the newest first. ok is false if it needs no task.
func (in *Input) slotOf(tasks []*api.Task) (s slot, ok bool) {
	i := in.representative(tasks)
	if i < 0 {
		return slot{}, false
	}
	s.task, s.relapse = tasks[i], relapseOf(in, tasks)
	for _, t := range tasks {
		if s.changed = loop.Later(s.changed, changed(t)); in.serves(t) {
			s.serving++
		}
	}
	began, previous := task.FailingSince(s.task), predecessor(s.task, tasks[i+1:])
	switch {
	case completed(s.task):
		s.completed = true
		return s, true
	case failed(s.task):
		s.failed = s.task
	case previous != nil && taskstate.Of(previous).Restart.ExcusedBy != "" && began.IsZero():
		s.excused = previous
	case previous != nil && failed(previous) && (!began.IsZero() || s.task.JobIteration != nil):
		s.failed = previous
		began = cmp.Or(began, task.FailingSince(s.failed))
	}
	forgotten := s.failed == nil && s.serving > 0 // restarts of the old task have pushed the failure out of the history
	if (forgotten || s.failed != nil && rejected(s.failed)) && awaitsTurn(s.task, in.Now) {
		s.failed = nil // its node has accepted it, so that cause is gone
		return s, true
	}
	if s.failed != nil && interrupted(s.failed) {
		began = cmp.Or(began, failedAt(s.failed))
	}
	if state := s.task.Status.State; state < api.TaskStateRunning || s.failed == s.task || state == api.TaskStateRunning && s.loops(began, in.Now) {
		s.failingSince = began
	}
	if s.failed != nil {
		before := predecessor(s.failed, tasks[slices.Index(tasks, s.failed)+1:])
		s.onlyExits = !stoppedForHealth(s.failed) && (before == nil || !stoppedForHealth(before))
	}
	return s, true
}

// predecessor returns the earlier task of a slot whose place t has taken, or nil. The newest come first, and tasks of
// other versions may wait or run in between.
//
// For example, task 2 of a bad release fails beside task 1, and is rolled back. When task 1 crashes, task 3 follows
// task 1, although task 2 is newer. If task 1 has been deleted since, the predecessor is not known.
func predecessor(t *api.Task, earlier []*api.Task) (last *api.Task) {
	for _, o := range earlier {
		left := failed(o) || o.DesiredState > api.TaskStateRunning
		failedSince := last != nil && failed(o) && task.Entered(o).After(task.Entered(last)) && !task.Entered(o).After(created(t))
		if last == nil && left || failedSince {
			last = o
		}
	}
	if last != nil && failed(last) && task.Since(last).Add(task.ClockSkew).Before(taskstate.Of(t).Restart.FailingSince) {
		return nil
	}
	return last
}

// loops reports whether a slot's running task is likely to fail too: it is young, and follows two or
// more failures. One that has passed a probe which its predecessor never passed has recovered.
func (s slot) loops(began, now time.Time) bool {
	if s.failed == nil || rejected(s.failed) || !began.Before(task.Since(s.failed)) || now.Sub(task.StartedAt(s.task)) >= task.StableAfter {
		return false
	}
	_, probed := ProbeOf(s.task)
	return !probed || task.Served(s.failed)
}

// doomed reports whether a slot's running task is in a crash loop, and has not clearly outlived its predecessor. A
// task that was stopped for its health is no sign of such a loop, because its successor passes that same probe: see relapse.
func (s slot) doomed(now time.Time) bool {
	const least = 10 * time.Second
	return s.onlyExits && !s.failingSince.IsZero() && s.task.Status.State == api.TaskStateRunning &&
		now.Sub(task.StartedAt(s.task)) < max(least, 2*task.Since(s.failed).Sub(created(s.failed)))
}

// givenUp reports whether the last task of a slot gets no successor, although the slot is still wanted.
func (in *Input) givenUp(t *api.Task) bool {
	if n := in.Nodes[t.NodeID]; t.Slot == 0 && t.JobIteration == nil && !available(n) {
		return false
	}
	if interrupted(t) {
		return true
	}
	state := taskstate.Of(t)
	noSuccessor := state.Restart.Final() || t.JobIteration != nil
	return noSuccessor && task.EndedByItself(t)
}

// completed reports whether a task was meant to end, and has done so with exit code 0.
func completed(t *api.Task) bool {
	return t.Status.State == api.TaskStateCompleted && (t.JobIteration != nil || !task.RestartsCompleted(t))
}

func failed(t *api.Task) bool {
	return task.EndedByItself(t) && !completed(t) || interrupted(t)
}

func stoppedForHealth(t *api.Task) bool { return condition.Of(t).Cause == condition.Unhealthy }

// rejected reports whether a task has failed before its start, as for a missing image. A successor that starts is past that.
func rejected(t *api.Task) bool { return t.Status.State == api.TaskStateRejected }

func prepared(t *api.Task) bool {
	return t.Status.State == api.TaskStateReady && t.DesiredState == api.TaskStateReady
}

// awaitsTurn reports whether a task is prepared, and waits for more than its restart delay.
func awaitsTurn(t *api.Task, now time.Time) bool {
	return prepared(t) && taskstate.Of(t).Restart.DueAt.Before(now)
}

// overdue returns why a rollout has given up on a task that has not failed by itself, or "".
func overdue(t *api.Task) string {
	if failed(t) {
		return ""
	}
	return taskstate.Of(t).Rollout.FailureReason
}

// failedAt returns about when a task has failed or was overdue. The status of one that has not ended is from before.
func failedAt(t *api.Task) time.Time {
	if t.Status.State <= api.TaskStateRunning {
		return loop.Later(task.Since(t), swarmspec.Time(t.Meta.UpdatedAt))
	}
	return task.Since(t)
}

func (in *Input) outdated(t *api.Task) bool {
	return orchestrator.IsOutdated(t, in.Service, in.Nodes[t.NodeID])
}

func (in *Input) serves(t *api.Task) bool {
	return t.Status.State == api.TaskStateRunning && !in.Silent[t.ID] && NotServing(t, in.Nodes[t.NodeID], in.Now) == "" && !in.refuses(t)
}

// Ready reports whether no operator has withdrawn a task or its node, which may be nil.
func Ready(t *api.Task, node *api.Node) bool {
	return swarmspec.Ready(t.Annotations) && (node == nil || swarmspec.Ready(node.Spec.Annotations))
}

// NotServing returns why a task gets no traffic according to the store, or "".
func NotServing(t *api.Task, node *api.Node, now time.Time) string {
	switch {
	case t.Status.State != api.TaskStateRunning:
		if _, why := orchestrator.VolumeWait(t); why != "" {
			return why
		}
		why := objects.Lower(t.Status.State)
		if t.Status.Err != "" {
			why += ": " + t.Status.Err
		}
		waits := orchestrator.DelayText(t, now)
		switch {
		case waits != "" && t.Status.Err != "":
			return waits + "; " + why
		case waits != "":
			return waits
		case prepared(t):
			return "prepared, waiting for its turn"
		}
		return why
	case t.DesiredState > api.TaskStateRunning && t.DesiredState != api.TaskStateCompleted:
		return "stopping"
	case !Ready(t, node) && swarmspec.OnLAN(t):
		return "not ready (set so by an operator); " + problem.StillOnLAN
	case !Ready(t, node):
		return "not ready (withdrawn by an operator)"
	case !condition.Serving(t):
		return Reword(t, cmp.Or(t.Status.Err, "withdrawn"))
	case node != nil && node.Status.State == api.NodeStatus_DOWN:
		return "node is down"
	}
	return ""
}

// available reports whether a node takes tasks.
func available(n *api.Node) bool {
	return n != nil && n.Status.State != api.NodeStatus_DOWN && n.Spec.Availability == api.NodeAvailabilityActive
}

func created(t *api.Task) time.Time { return swarmspec.Time(t.Meta.CreatedAt) }

// downSince returns when a node that is down last changed, and the zero time for any other or nil.
func downSince(n *api.Node) time.Time {
	if n == nil || n.Status.State != api.NodeStatus_DOWN {
		return time.Time{}
	}
	return swarmspec.Time(n.Meta.UpdatedAt)
}

// stopping returns a task in the slot of t that was told to stop and still runs, or nil.
func (in *Input) stopping(t *api.Task) *api.Task {
	for _, o := range in.Tasks {
		runs := o.Status.State >= api.TaskStateAssigned && o.Status.State <= api.TaskStateRunning && downSince(in.Nodes[o.NodeID]).IsZero()
		if runs && o.DesiredState > api.TaskStateCompleted && o.Slot == t.Slot && (t.Slot != 0 || o.NodeID == t.NodeID) {
			return o
		}
	}
	return nil
}

// changed returns when the leader or the node of a task last changed it.
func changed(t *api.Task) time.Time {
	return loop.Later(swarmspec.Time(t.Meta.UpdatedAt), task.Since(t))
}
