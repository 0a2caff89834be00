// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/served"
	"satld/api/satl"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
)

// ended adds a task that has served, and has then failed.
func (w *world) ended(cause condition.Cause, code int32, created, changed int) *api.Task {
	t := w.task(api.TaskStateFailed, created, changed)
	t.DesiredState = api.TaskStateShutdown
	t.Status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{ExitCode: code}}
	condition.Condition{Cause: cause, Stop: condition.Ended}.Put(&t.Status)
	return t
}

func failingSince(seconds int, t *api.Task) {
	t.Annotations.Labels[taskstate.LabelFailing] = ago(seconds).Format(time.RFC3339)
}

// crashAfterRollback returns a service whose release has exited with 3 and was undone. Its old task has just exited with 7.
func crashAfterRollback() (w *world, old, undone, next *api.Task) {
	w = newWorld()
	w.Service.UpdateStatus = &api.UpdateStatus{
		State: api.UpdateStatus_ROLLBACK_COMPLETED, Message: "update rolled back due to failure", StartedAt: stamp(299), CompletedAt: stamp(298),
	}
	old, undone, next = w.ended(condition.Exited, 7, 8000, 3), w.ended(condition.Exited, 3, 310, 300), w.task(api.TaskStateStarting, 2, 1)
	failingSince(3, next)
	w.Evidence[old.ID] = healthcheck.Evidence{Console: healthcheck.Tail([]string{"the old log"})}
	return w, old, undone, next
}

func TestCrashIsNotBlamedOnAnUndoneRelease(t *testing.T) {
	w, old, undone, _ := crashAfterRollback()
	if p := Of(w.Input).Problem; p.TaskID != old.ID || p.Facts.ExitCode != 7 || !slices.Equal(p.Console, []string{"the old log"}) {
		t.Errorf("got %+v", p)
	}
	if w.Tasks = w.Tasks[1:]; Of(w.Input).Problem.TaskID == undone.ID {
		t.Error("the undone release is blamed once the old task is deleted")
	}
}

func TestRollbackKeepsItsReason(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		w, old, undone, next := crashAfterRollback()
		next.Status.State = api.TaskStateRunning
		if deleted {
			gate := &healthcheck.Evidence{Compute: &healthcheck.Compute{ExitCode: new(3)}}
			w.Tasks, w.Records = []*api.Task{old, next}, []Record{{TaskID: undone.ID, At: ago(300), Report: executor.Report{Gate: gate}}}
		}
		d := Of(w.Input)
		if d.Summary != "the last update was rolled back: crashes with exit code 3" || d.Rollout.Failure.TaskID != undone.ID || d.LastFailure.TaskID != old.ID {
			t.Errorf("deleted: %t: %q, last failure %+v", deleted, d.Summary, d.LastFailure)
		}
	}
}

func TestFailureOfOneTask(t *testing.T) {
	w, _, undone, _ := crashAfterRollback()
	if w.onlyTask = undone.ID; Of(w.Input).LastFailure.Facts.ExitCode != 3 {
		t.Errorf("got %+v", Of(w.Input).LastFailure)
	}
}

func TestServingSuccessorIsDownOnlyInACrashLoop(t *testing.T) {
	for causes, want := range map[[2]condition.Cause]satl.State{
		{condition.Exited, condition.Unhealthy}:    satl.Degraded,
		{condition.Unhealthy, condition.Exited}:    satl.Degraded,
		{condition.Unhealthy, condition.Unhealthy}: satl.Down,
		{condition.Exited, condition.Exited}:       satl.Down,
	} {
		w := newWorld()
		w.ended(causes[0], 3, 8000, 41)
		failingSince(41, w.ended(causes[1], 3, 40, 8))
		failingSince(41, w.task(api.TaskStateRunning, 7, 2))
		if d := Of(w.Input); d.State != want || d.Serving != 1 {
			t.Errorf("after the causes %v: %s, with %d serving", causes, d.State, d.Serving)
		}
	}
}

func TestUnhealthyTaskCountsUntilItsSuccessorServes(t *testing.T) {
	w := newWorld()
	hung, next := w.task(api.TaskStateRunning, 8000, 20), w.task(api.TaskStateStarting, 5, 4)
	condition.Condition{Health: condition.Replaceable}.Put(&hung.Status)
	if d := Of(w.Input); d.State != satl.Down || d.Problem.TaskID != hung.ID {
		t.Errorf("while it starts: %s, %+v", d.State, d.Problem)
	}
	if next.Status.State = api.TaskStateRunning; Of(w.Input).State != satl.Healthy {
		t.Errorf("once it serves: %s", Of(w.Input).State)
	}
}

func TestOutageOutlastsBriefReturns(t *testing.T) {
	for name, c := range map[string]struct {
		back, want int // seconds ago
		end        func(*world)
	}{
		"it fails soon":       {25, 70, func(w *world) { w.ended(condition.Unhealthy, 0, 30, 2) }},
		"it fails much later": {40, 2, func(w *world) { w.ended(condition.Unhealthy, 0, 45, 2) }},
		"an update stops it":  {25, 2, func(w *world) { w.servedTask(api.TaskStateShutdown, 30, 2) }},
	} {
		w := newWorld()
		w.Served = served.Record{First: ago(8000), Last: served.Outage{Start: ago(70), End: ago(c.back)}}
		c.end(w)
		w.task(api.TaskStateStarting, 1, 1)
		if d := Of(w.Input); !d.OutageSince.Equal(ago(c.want)) || (d.State == satl.Down) != (c.want == 70) {
			t.Errorf("%s: %s, outage for %v", name, d.State, now.Sub(d.OutageSince))
		}
	}
}
