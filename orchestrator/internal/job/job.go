// SPDX-License-Identifier: BSD-2-Clause

// Package job plans replicated and global jobs, and the migrations of Compose projects.
//
// A task is first prepared, and then told to start in a write of its own. Until then it is replaced freely.
// From then on it is an attempt, which only the restart policy repeats. Rules: docs/reference/jobs.md.
package job

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/jobrun"
	"satld/internal/model/revision"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/task"
	"satld/orchestrator/internal/view"
)

// run is the current run of a job.
type run struct {
	jobrun.Run
	global  bool
	began   time.Time     // when its first task was told to start; may be zero
	leaving snapshot.List // the tasks that may still run, and are of an earlier run or were told to stop
	// deployEnd returns deployWait. It is computed once, when first needed.
	deployEnd func() time.Time
}

// Planners returns those of a job: for the tasks that exist, for the first tasks of further slots, and for the next run.
func Planners(s *snapshot.Snapshot) []intent.Planner {
	r := &run{Run: jobrun.Of(s.Service, s.View.Tasks), global: s.Service.Spec.GetGlobalJob() != nil}
	r.deployEnd = sync.OnceValue(func() time.Time { return deployWait(s) })
	for _, t := range r.Tasks {
		r.began = loop.Earliest(r.began, taskstate.Of(t).Job.RunBeganAt)
	}
	r.leaving = s.Tasks.Only(func(t *snapshot.Task) bool {
		if t.DesiredState > api.TaskStateCompleted {
			return t.Stopping()
		}
		return jobrun.Active(t.Task) && !jobrun.Current(s.Service, t.Task)
	})
	return []intent.Planner{r.planTasks, r.planSlots, r.planSchedule}
}

func (r *run) planTasks(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, t := range s.Tasks {
		intents = append(intents, r.planTask(s, t)...)
	}
	return intents
}

func (r *run) planTask(s *snapshot.Snapshot, t *snapshot.Task) []intent.Intent {
	slotIsGone := r.global && t.Node == nil
	switch {
	case slotIsGone && !jobrun.Current(s.Service, t.Task):
		return []intent.Intent{intent.Write{Reason: "node was removed", Delete: snapshot.List{t}}}
	case t.DesiredState > api.TaskStateCompleted, t.Status.State == api.TaskStateCompleted:
		return nil
	case jobrun.Waits(t.Task):
		return r.planWaiting(s, t)
	case t.Role != snapshot.Ended:
		return r.planRunning(s, t)
	}
	return []intent.Intent{r.fail(s, t, endedByNode(t))}
}

func (r *run) planSlots(s *snapshot.Snapshot) (intents []intent.Intent) {
	if !r.Grows() {
		return nil
	}
	for _, key := range r.emptySlots(s) {
		intents = append(intents, intent.Write{Reason: "job needs a task", Create: []*snapshot.Draft{r.newAttempt(s, key)}})
	}
	return intents
}

// emptySlots returns the slots that may get their first task now.
func (r *run) emptySlots(s *snapshot.Snapshot) (keys []jobrun.Key) {
	if r.global {
		for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
			if key := (jobrun.Key{Node: id}); r.Slots[key] == nil && r.usable(s, key) {
				keys = append(keys, key)
			}
		}
		return keys
	}
	mode := s.Service.Spec.GetReplicatedJob()
	room := mode.MaxConcurrent - min(r.Open(), mode.MaxConcurrent)
	room = min(room, mode.TotalCompletions-uint64(len(r.Slots)), intent.MaxCreated)
	for number := uint64(0); uint64(len(keys)) < room; number++ {
		if key := (jobrun.Key{Number: number}); r.Slots[key] == nil {
			keys = append(keys, key)
		}
	}
	return keys
}

// usable reports whether a slot can take a new task.
func (r *run) usable(s *snapshot.Snapshot, key jobrun.Key) bool {
	return !r.global || s.Accepts(s.Nodes[key.Node])
}

// newAttempt returns a waiting task of the job's present spec.
func (r *run) newAttempt(s *snapshot.Snapshot, key jobrun.Key) *snapshot.Draft {
	t := s.NewTask(snapshot.Key{Number: key.Number, NodeID: key.Node})
	t.JobIteration, t.State.Job.RunBeganAt = &api.Version{Index: jobrun.Number(s.Service)}, r.began
	return t
}

// planSchedule starts the next run of a job when it is due, and the last one has ended.
func (r *run) planSchedule(s *snapshot.Snapshot) []intent.Intent {
	if jobrun.SkipsFirstRun(s.Service) {
		// The status ends the wait of clients.
		service := s.Service.Copy()
		service.UpdateStatus = jobrun.Kept(true, s.Now)
		service.UpdateStatus.Message = "waiting for its first scheduled run"
		return []intent.Intent{intent.Write{Reason: "job waits for its schedule", Service: service}}
	}
	if due := jobrun.Due(s.Service, s.Now); !s.Reached(due) {
		return []intent.Intent{intent.Wait(due)}
	}
	if r.busy(s) {
		return nil
	}
	service := s.Service.Copy()
	service.JobStatus.JobIteration.Index++
	service.JobStatus.LastExecution = task.Timestamp(s.Now)
	service.UpdateStatus = nil
	write := intent.Write{Reason: "job is due", Service: service}
	if r.Complete() && !revision.Settled(s.Tx, s.Service) { // later runs must not undo that
		write.Revisions = s.Concluding(service, revision.Completed, "")
	}
	return []intent.Intent{write}
}

// busy reports whether the run delays the next. In a global job, a lost node delays no other.
func (r *run) busy(s *snapshot.Snapshot) bool {
	if !r.global || len(r.Slots) == 0 {
		return !r.Over()
	}
	for key, sl := range r.Slots {
		if sl.Attempt != nil && !view.IsDown(s.Nodes[key.Node]) {
			return true
		}
	}
	return false
}
