// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/jobrun"
	"satld/internal/model/taskstate"
	"satld/orchestrator"
)

func TestJobIsTheCause(t *testing.T) {
	job := newWorld()
	job.job()
	job.Service.Spec.Annotations.Name = "shop_migrate"
	run := job.task(api.TaskStateFailed, 20, 3)
	run.DesiredState, run.Status.Err = api.TaskStateShutdown, crashed
	run.Status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{ExitCode: 3}}
	job.Evidence[run.ID] = healthcheck.Evidence{Console: healthcheck.Tail([]string{"ERROR: no such column"})}
	update := func(state api.UpdateStatus_UpdateState, prefix string) func(*world) {
		return func(w *world) {
			w.task(api.TaskStateRunning, 70, 60)
			w.Service.UpdateStatus = &api.UpdateStatus{State: state, Message: prefix + "migrate: why", StartedAt: stamp(20)}
		}
	}
	const cause = "job shop_migrate: crashes with exit code 3"
	for name, c := range map[string]struct {
		arrange func(*world)
		state   satl.State
		kind    satl.ProblemKind
		summary string
	}{
		"paused":   {update(api.UpdateStatus_PAUSED, "update paused due to job "), satl.Degraded, satl.RolloutPaused, "the rollout is paused: " + cause},
		"retrying": {update(api.UpdateStatus_UPDATING, "update waits for job "), satl.Updating, satl.Waiting, "update waits for job migrate: why; " + cause},
		"first tasks": {func(w *world) {
			first := w.task(api.TaskStateReady, 20, 19)
			first.DesiredState, first.Annotations.Labels[taskstate.LabelAwaits] = api.TaskStateReady, "db, migrate"
		}, satl.Down, satl.Waiting, "waits until complete: " + cause},
	} {
		w := newWorld()
		w.Jobs = map[string]*Input{"migrate": &job.Input}
		c.arrange(w)
		d := Of(w.Input)
		if p := d.Problem; d.State != c.state || d.Summary != c.summary || p == nil || p.Kind != c.kind || p.Job != "shop_migrate" || p.LastWords != "ERROR: no such column" {
			t.Errorf("%s: %s, %q, %+v", name, d.State, d.Summary, p)
		}
	}
}

func TestScheduledRuns(t *testing.T) {
	// attempt adds a task of a run, which began some seconds ago.
	attempt := func(w *world, run uint64, state api.TaskState, age int) *api.Task {
		task := w.task(state, age, age-1)
		task.JobIteration, task.DesiredState = &api.Version{Index: run}, api.TaskStateCompleted
		if state > api.TaskStateCompleted {
			task.DesiredState, task.Status.Err = api.TaskStateShutdown, crashed
		}
		w.Service.JobStatus = &api.JobStatus{JobIteration: *task.JobIteration, LastExecution: stamp(age)}
		return task
	}
	for name, c := range map[string]struct {
		arrange func(*world)
		state   satl.State
		summary string
	}{
		"runs after a failure": {func(w *world) {
			attempt(w, 1, api.TaskStateFailed, 70)
			attempt(w, 2, api.TaskStateRunning, 10)
		}, satl.Down, "exit"},
		"retries": {func(w *world) {
			attempt(w, 1, api.TaskStateFailed, 20)
			attempt(w, 1, api.TaskStateRunning, 10)
		}, satl.Down, "exit"},
		"has recovered": {func(w *world) {
			attempt(w, 1, api.TaskStateFailed, 130)
			attempt(w, 2, api.TaskStateCompleted, 70)
			attempt(w, 3, api.TaskStateRunning, 10)
		}, satl.Healthy, "1 running"},
		"delays a run": {func(w *world) { attempt(w, 1, api.TaskStateRunning, 110) }, satl.Healthy, "1 running"},
		"misses a run": {func(w *world) { attempt(w, 1, api.TaskStateRunning, 130) }, satl.Degraded, "scheduled runs are missed"},
		"may take long": {func(w *world) {
			w.Service.Spec.Annotations.Labels[orchestrator.LabelOverdue] = "10m"
			attempt(w, 1, api.TaskStateRunning, 130)
		}, satl.Healthy, "1 running"},
		"has timed out": {func(w *world) {
			attempt(w, 1, api.TaskStateShutdown, 30).Annotations.Labels[taskstate.LabelInterrupted] = "its timeout"
		}, satl.Down, "its timeout"},
		"is a migration that was rolled back": {func(w *world) {
			attempt(w, 1, api.TaskStateFailed, 900)
			w.Service.Spec.Annotations.Labels, w.Service.UpdateStatus = nil, jobrun.Kept(true, w.Now)
		}, satl.Healthy, "updated without a run"},
	} {
		w := newWorld()
		w.job()
		w.Service.Spec.Annotations.Labels = map[string]string{jobrun.LabelSchedule: "@every 1m"}
		c.arrange(w)
		if d := Of(w.Input); d.State != c.state || !strings.Contains(d.Summary, c.summary) {
			t.Errorf("a job that %s is %s: %s", name, d.State, d.Summary)
		}
	}
}
