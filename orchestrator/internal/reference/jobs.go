// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/jobrun"
	"satld/internal/model/taskstate"
)

// jobPlanner plans replicated and global jobs. A task is first prepared, and then told to start in a write of its
// own. Until then it is replaced freely. From then on it is an attempt, which only the restart policy repeats.
//
// Rules: docs/reference/jobs.md.
type jobPlanner struct {
	*snapshot // without the parts about rollouts
	run       jobrun.Run
	began     time.Time   // when the run's first task was told to start; may be zero
	leaving   []*api.Task // those that may still run, and are of an earlier run or were told to stop
	// deployEnd returns deployWait. It is computed once, when first needed.
	deployEnd func() time.Time
}

func newJobPlanner(v View, now time.Time) jobPlanner {
	states := decodeStates(v.Tasks)
	j := jobPlanner{snapshot: &snapshot{View: v, taskStates: states, now: now, slots: slotsOf(v, states)}, run: jobrun.Of(v.Service, v.Tasks)}
	j.probeFit = j.findProbeFit
	j.deployEnd = sync.OnceValue(j.deployWait)
	for _, t := range j.run.Tasks {
		j.began = earliest(j.began, j.stateOf(t).Job.RunBeganAt)
	}
	for _, t := range v.Tasks {
		if j.leaves(t) {
			j.leaving = append(j.leaving, t)
		}
	}
	return j
}

// leaves reports whether a task must end before others start.
func (j jobPlanner) leaves(t *api.Task) bool {
	if t.DesiredState > api.TaskStateCompleted {
		return stopping(t, j.Nodes[t.NodeID])
	}
	return jobrun.Active(t) && !jobrun.Current(j.Service, t)
}

func (j jobPlanner) global() bool { return j.Service.Spec.GetGlobalJob() != nil }

func (j jobPlanner) plan() (changes []Change, next time.Time) {
	for _, plan := range []func() ([]Change, time.Time){clockPlanner{j.snapshot}.plan, j.planTasks, j.planSlots, j.planSchedule} {
		changes, at := plan()
		if len(changes) > 0 {
			return changes, time.Time{}
		}
		next = earliest(next, at)
	}
	return nil, next
}

// planTasks decides about each task that exists.
func (j jobPlanner) planTasks() (changes []Change, next time.Time) {
	for _, t := range j.Tasks {
		decided, at := j.planTask(t)
		changes, next = append(changes, decided...), earliest(next, at)
	}
	return changes, next
}

func (j jobPlanner) planTask(t *api.Task) (changes []Change, next time.Time) {
	current := jobrun.Current(j.Service, t)
	slotIsGone := j.global() && j.Nodes[t.NodeID] == nil
	switch {
	case slotIsGone && !current:
		return []Change{{Reason: "node was removed", Delete: []*api.Task{t}}}, time.Time{}
	case t.DesiredState > api.TaskStateCompleted, t.Status.State == api.TaskStateCompleted:
		return nil, time.Time{}
	case jobrun.Waits(t):
		return j.planWaiting(t)
	case !ended(t):
		return j.planRunning(t)
	}
	return j.fail(t, endedByNode(t)), time.Time{}
}

// planSlots gives further slots of the run their first tasks.
func (j jobPlanner) planSlots() (changes []Change, next time.Time) {
	if !j.run.Grows() {
		return nil, time.Time{}
	}
	for _, key := range j.emptySlots() {
		changes = append(changes, Change{Reason: "job needs a task", Create: []*api.Task{j.newAttempt(key)}})
	}
	return changes, time.Time{}
}

// emptySlots returns the slots that may get their first task now.
func (j jobPlanner) emptySlots() (keys []jobrun.Key) {
	if j.global() {
		for _, id := range slices.Sorted(maps.Keys(j.Nodes)) {
			if key := (jobrun.Key{Node: id}); j.run.Slots[key] == nil && j.usable(key) {
				keys = append(keys, key)
			}
		}
		return keys
	}
	mode := j.Service.Spec.GetReplicatedJob()
	room := mode.MaxConcurrent - min(j.run.Open(), mode.MaxConcurrent)
	room = min(room, mode.TotalCompletions-uint64(len(j.run.Slots)), maxFilled)
	for number := uint64(0); uint64(len(keys)) < room; number++ {
		if key := (jobrun.Key{Number: number}); j.run.Slots[key] == nil {
			keys = append(keys, key)
		}
	}
	return keys
}

// usable reports whether a slot can take a new task.
func (j jobPlanner) usable(key jobrun.Key) bool { return !j.global() || j.accepts(j.Nodes[key.Node]) }

// newAttempt returns a waiting task of the job's present spec.
func (j jobPlanner) newAttempt(key jobrun.Key) *api.Task {
	t := j.taskOf(j.Service, slotKey{number: key.Number, node: key.Node})
	t.JobIteration = &api.Version{Index: jobrun.Number(j.Service)}
	taskstate.Update(t, func(state *taskstate.State) { state.Job.RunBeganAt = j.began })
	return t
}
