// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/model/condition"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/taskstate"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// label sets container labels of the service.
func (w *world) label(pairs ...string) {
	for i := 0; i < len(pairs); i += 2 {
		w.Service.Spec.Task.GetContainer().Labels[pairs[i]] = pairs[i+1]
	}
}

// rollOut adds an old task that serves, and begins an update now.
func (w *world) rollOut() *api.Task {
	old := w.task(api.TaskStateRunning, 8000, 7000)
	w.Service.Spec.Task.GetContainer().Image, w.Service.SpecVersion = "web:2", &api.Version{Index: 9}
	w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_UPDATING, StartedAt: stamp(0), Message: "update in progress"}
	return old
}

// awaitJob makes an update wait for a job, which it returns.
func (w *world) awaitJob() *world {
	w.rollOut()
	w.Service.UpdateStatus.Message = "update waits for job migrate: its run has not completed"
	job := newWorld()
	job.job()
	job.Service.Spec.Annotations.Name, w.Jobs = "migrate", map[string]*Input{"migrate": &job.Input}
	return job
}

// after returns the diagnosis after some time in which nothing has happened.
func (w *world) after(d time.Duration) satl.Diagnosis {
	w.Now = now.Add(d)
	for _, job := range w.Jobs {
		job.Now = w.Now
	}
	return Of(w.Input)
}

func closed(t *api.Task, r condition.Ports) {
	r.Since = now
	condition.Condition{Ports: &r}.Put(&t.Status)
}

var (
	notFound404 = healthcheck.Evidence{Readiness: true, ProbeSequence: []healthcheck.Run{{Result: "404"}}, Last: &probe.Answer{Status: 404}}
	to80        = condition.ClosedPort{Proto: "tcp", Published: 8080, Target: 80}
)

// Each wait begins now. It is no problem just before its limit, and the same one ever after.
func TestEachWaitEnds(t *testing.T) {
	const minute, pull = time.Minute, task.PrepareLimit
	for _, c := range []struct {
		want    string
		before  satl.State
		limit   time.Duration
		arrange func(w *world)
	}{
		{"down readiness: not ready: its readiness probe gets HTTP 404", satl.Updating, 6 * minute, func(w *world) {
			w.label("satl.ready.http", "/", "satl.ready.port", "80", "satl.ready.start-limit", "5m")
			w.Evidence[w.task(api.TaskStateStarting, 1, 0).ID] = notFound404
		}},
		{"down probe: nothing listens on 8080", satl.Updating, 2 * minute, func(w *world) { // it is never replaced
			w.label("satl.health.action", "unroute")
			w.Service.Spec.Task.GetContainer().Healthcheck = &api.HealthConfig{
				Interval: gogotypes.DurationProto(20 * time.Second), Timeout: gogotypes.DurationProto(10 * time.Second), Retries: 2,
			}
			w.Evidence[w.task(api.TaskStateStarting, 1, 0).ID] = refused()
		}},
		{"down probe-port: nothing listens on 8080; the task listens on 80", satl.Updating, 5 * minute, func(w *world) {
			w.label("satl.health.start-limit", "5m")
			w.Evidence[w.task(api.TaskStateStarting, 1, 0).ID] = refused(on80)
		}},
		{"down overdue: still starting after its limit of 1m0s", satl.Updating, minute, func(w *world) {
			w.command("NONE")
			w.task(api.TaskStateStarting, 1, 0).Status.AppliedAt = stamp(-100) // a new leader has heard it again
		}},
		{"down pull: still being prepared, which includes getting image web:1", satl.Updating, pull, func(w *world) { w.task(api.TaskStatePreparing, 9000, 0) }},
		{"down pull: still getting image web:1", satl.Updating, pull - 3*minute, func(w *world) {
			condition.Condition{Cause: condition.GettingImage, Waited: 3 * minute}.Put(&w.task(api.TaskStatePreparing, 9000, 0).Status)
		}},
		{"down overdue: its task gets no node", satl.Updating, minute, func(w *world) { w.task(api.TaskStateNew, 0, 0) }},
		{"down overdue: node n1 does not start its task", satl.Updating, minute, func(w *world) { w.task(api.TaskStateAssigned, 1, 0) }},
		{"down overdue: its task is prepared, but is not started", satl.Updating, minute, func(w *world) {
			w.task(api.TaskStateReady, 1, 0).DesiredState = api.TaskStateReady
		}},
		{"down overdue: its task has ended, and gets no successor", satl.Updating, minute, func(w *world) {
			w.task(api.TaskStateFailed, 9, 0).Status.Err = condition.TextMachineRestarted
		}},
		{"down overdue: waits for task t0 on node n1 to stop", satl.Updating, pull, func(w *world) {
			w.Service.Spec.Task.GetContainer().StopGracePeriod = gogotypes.DurationProto(-time.Second)
			w.task(api.TaskStateRunning, 99, 90).DesiredState = api.TaskStateShutdown
			w.task(api.TaskStateReady, 1, 0).DesiredState = api.TaskStateReady
		}},
		{"down overdue: some of its tasks are not created", satl.Updating, minute, func(w *world) { w.Service.Meta.UpdatedAt = stamp(0) }},
		{"degraded placement: no node has room for what it reserves", satl.Updating, minute, func(w *world) {
			w.rollOut()
			lackRoom(w.task(api.TaskStatePending, 0, 0))
		}},
		{"degraded overdue: the rollout makes no progress", satl.Updating, 20 * minute, func(w *world) {
			w.rollOut()
			w.task(api.TaskStateReady, 0, 0).DesiredState = api.TaskStateReady
		}},
		{"degraded overdue: the rollout makes no progress: its canaries do not stay healthy", satl.Updating, 30 * minute, func(w *world) {
			w.canary(swarmspec.CanaryShares).Status.Err = condition.TextStreak
			w.Service.Spec.Annotations.Labels[swarmspec.LabelPromoteAfter] = "7m"
			w.Service.UpdateStatus.State, w.Service.UpdateStatus.Message = api.UpdateStatus_UPDATING, "watching canaries: "
		}},
		{"down pull: still being prepared, which includes getting image web:1", satl.Updating, pull, func(w *world) { w.job(); w.task(api.TaskStatePreparing, 1, 0) }},
		{"down overdue: the job has not completed, and has no task", satl.Updating, minute, func(w *world) { w.job(); w.Service.Meta.UpdatedAt = stamp(0) }},
		{"degraded overdue: the job has not completed within 1h0m0s", satl.Healthy, time.Hour, func(w *world) { w.job(); w.task(api.TaskStateRunning, 1, 0) }},
		{"degraded waiting: job migrate: the job has not completed within 3h0m0s", satl.Updating, 3*time.Hour + minute, func(w *world) {
			job := w.awaitJob()
			job.Service.Spec.Annotations.Labels = map[string]string{orchestrator.LabelOverdue: "3h"}
			job.task(api.TaskStateRunning, 1, 0)
		}},
		{"down published-port: published port 8080 leads to 80, where nothing listens; the task listens on 3000", satl.Updating, minute, func(w *world) {
			closed(w.task(api.TaskStateRunning, 3, 0), condition.Ports{Closed: []condition.ClosedPort{to80}, Instead: []uint16{3000}})
		}},
		{"down published-port: published port 8080 leads to 80, where nothing listens", satl.Updating, 5 * minute, func(w *world) {
			w.label("satl.health.start-limit", "5m")
			closed(w.task(api.TaskStateRunning, 0, 0), condition.Ports{Closed: []condition.ClosedPort{to80}})
		}},
		{"down published-port: published port 53/udp leads to 53/udp, where the task listens only over IPv6", satl.Updating, 30 * time.Second, func(w *world) {
			closed(w.task(api.TaskStateRunning, 3, 0), condition.Ports{Closed: []condition.ClosedPort{{Proto: "udp", Published: 53, Target: 53, Bound: condition.IPv6Only}}})
		}},
		{"degraded published-port: published port 81 leads to 81, where the task listens only on its loopback", satl.Healthy, 30 * time.Second, func(w *world) {
			closed(w.task(api.TaskStateRunning, 3, 0), condition.Ports{Some: true, Closed: []condition.ClosedPort{{Proto: "tcp", Published: 81, Target: 81, Bound: condition.Loopback}}})
		}},
	} {
		w := newWorld()
		c.arrange(w)
		slack := c.limit / 3 // for the time that probes and stops may take
		if d := w.after(c.limit - slack); d.State != c.before {
			t.Errorf("%q: before its limit it is %s: %s", c.want, d.State, d.Summary)
		}
		first, later := w.after(c.limit+slack), w.after(100*time.Hour)
		if first.Problem == nil {
			t.Errorf("%q: after its limit it is %s: %s", c.want, first.State, first.Summary)
			continue
		}
		if got := fmt.Sprintf("%s %s: %s", first.State, first.Problem.Kind, first.Summary); got != c.want || first.Problem.Advice == "" {
			t.Errorf("got  %s\nwant %s, with advice", got, c.want)
		}
		if later.State != first.State || later.Summary != first.Summary || !later.Since.Equal(first.Since) {
			t.Errorf("%q since %v becomes %s since %v: %s", c.want, first.Since, later.State, later.Since, later.Summary)
		}
	}
}

// A command that waits prints the problem, also before it makes the service broken.
func TestPullIsMentioned(t *testing.T) {
	w := newWorld()
	w.task(api.TaskStatePreparing, 1, 0)
	if early, late := w.after(time.Second), w.after(10*time.Second); early.Problem != nil || late.Problem == nil || late.Problem.Kind != satl.Pulling {
		t.Errorf("after 1 s: %+v; after 10 s: %+v", early.Problem, late.Problem)
	}
}

func TestHeldCanariesHaveNoDeadline(t *testing.T) {
	w := newWorld()
	w.canary(swarmspec.CanaryShares)
	if d := w.after(100 * time.Hour); d.State != satl.Updating {
		t.Errorf("%s: %s", d.State, d.Summary)
	}
}

func TestPausedWithHealthyCanary(t *testing.T) {
	w := newWorld()
	w.canary(swarmspec.CanaryShares)
	w.Service.UpdateStatus.Message = "update paused due to failure or early termination of task t1: still pending after 1m"
	d := Of(w.Input)
	if d.State != satl.Degraded || !strings.Contains(d.Summary, "canaries are healthy now") || !strings.Contains(d.Problem.Advice, "`satl service promote web`") {
		t.Errorf("%s: %+v", d.State, d.Problem)
	}
}

func TestMigrationThatIsRestarted(t *testing.T) {
	w := newWorld()
	w.Selected, w.Service.Spec.Annotations.Labels = true, map[string]string{dockerlabel.Stack: "shop"}
	old, _ := w.failed("", 0)
	old.Status.State = api.TaskStateCompleted
	if d := Of(w.Input); !strings.Contains(d.Problem.Advice, `restart: "no"`) || d.LastFailure.Advice != d.Problem.Advice {
		t.Errorf("%+v, last failure %+v", d.Problem, d.LastFailure)
	}
}

func lackRoom(t *api.Task) {
	t.Status.Err = "no suitable node (insufficient resources on 2 nodes)"
	taskstate.Update(t, func(state *taskstate.State) { state.Placement.Refusals = taskstate.NoResources })
}
