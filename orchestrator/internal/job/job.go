// SPDX-License-Identifier: BSD-2-Clause

// Package job plans replicated and global jobs, and the migrations of Compose projects.
//
// A task is first prepared, and then told to start in a write of its own. Until then it is replaced freely.
// From then on it is an attempt, which only the restart policy repeats. Rules: docs/reference/jobs.md.
package job

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/model/jobrun"
	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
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
		if task.Canceled(t.Task) {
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
	case task.Canceled(t.Task), t.Completed():
		return nil
	case jobrun.Waits(t.Task):
		return r.planWaiting(s, t)
	case t.Role != snapshot.Ended:
		return r.planRunning(s, t)
	}
	return []intent.Intent{r.fail(s, t, task.EndedByNode(t.Task))}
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
		service.UpdateStatus = rolloutstate.State{Phase: rolloutstate.AwaitingSchedule, StartedAt: s.Now, CompletedAt: s.Now}.Status()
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
	service.JobStatus.LastExecution = ptypes.MustTimestampProto(s.Now)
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

// planWaiting decides about a job's task that was not told to start yet.
func (r *run) planWaiting(s *snapshot.Snapshot, t *snapshot.Task) []intent.Intent {
	key, deadline := jobrun.KeyOf(s.Service, t.Task), timeout(s, r.began)
	switch {
	case !jobrun.Current(s.Service, t.Task), r.Slots[key].Completed, !r.usable(s, key):
		return []intent.Intent{intent.RemovalOf(cause.Unneeded, t)}
	case jobrun.Closed(s.Service): // it was rolled back; the task stays, to show which image was given up
		return []intent.Intent{intent.StopOf(cause.Unneeded, t)}
	case s.Reached(deadline):
		return []intent.Intent{timeOut(s, t)}
	case unfit(t):
		successor, own := r.newAttempt(s, key), t.State.Restart
		successor.State.Restart.Used = restart.Tally{Count: own.Used.Count, Times: own.Used.Times} // jobs have no back-off
		successor.State.Restart.DueAt, successor.State.Restart.FailingSince = own.DueAt, own.FailingSince
		stop := intent.RemovalOf(cause.Unfit, t)
		stop.With.Create = []*snapshot.Draft{successor}
		return []intent.Intent{stop}
	case t.DueAt().After(s.Now):
		return []intent.Intent{intent.Wait(t.DueAt()), intent.Wait(deadline)}
	case t.Role == snapshot.Ended: // it could not be prepared
		return []intent.Intent{r.fail(s, t, task.EndedByNode(t.Task))}
	}
	return append(r.start(s, t), intent.Wait(deadline))
}

// unfit reports whether a waiting task has an old spec, or cannot start on its node.
func unfit(t *snapshot.Task) bool {
	if t.HasOlderSpec() {
		return true
	}
	if t.Role == snapshot.Ended {
		return !task.StoppedByItself(t.Task)
	}
	return t.Lost != cause.None
}

// start tells a prepared task to start, unless it must wait for other services or tasks.
func (r *run) start(s *snapshot.Snapshot, t *snapshot.Task) []intent.Intent {
	canStart := t.Reported == snapshot.Pending && task.Prepared(t.Task)
	if !canStart || t.Node.Status.State != api.NodeStatus_READY {
		return nil
	}
	d := t.Edit()
	if !slices.Equal(t.State.Awaits, s.Awaits) {
		d.State.Awaits = s.Awaits
		return []intent.Intent{intent.Update("job waits for other services", d)}
	}
	inTheWay := func(o *snapshot.Task) bool { return !r.global || o.NodeID == t.NodeID }
	if len(s.Awaits) > 0 || r.leaving.Any(inTheWay) {
		return nil
	}
	if until := r.deployEnd(); until.After(s.Now) {
		return []intent.Intent{intent.Wait(until)}
	}
	d.DesiredState, d.State.Job.RunBeganAt = api.TaskStateCompleted, cmp.Or(r.began, s.Now)
	return []intent.Intent{intent.Update("job's task starts", d)}
}

// deployWait returns until when the deploy that has written a job may yet reach the jobs that it waits for.
// It may be zero. See view.WriteGap.
func deployWait(s *snapshot.Snapshot) (until time.Time) {
	if len(s.Jobs) == 0 {
		return time.Time{}
	}
	deployed := revision.Read(s.Tx, s.Service).Current().Created
	if deployed.After(s.Now) { // the clock was set back
		return time.Time{}
	}
	previous := cmp.Or(s.Service.PreviousSpec, &s.Service.Spec)
	for _, other := range s.Jobs {
		switch {
		case other.Job == nil, other.Written().After(deployed):
		case other.LeftBehind(s.Service, previous.Annotations):
			until = deployed.Add(view.DeployTime)
		case specs.Stacked(other.Job):
			until = loop.Later(until, deployed.Add(view.WriteGap))
		}
	}
	return until
}
