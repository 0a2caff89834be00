// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/swarmspec"
)

// canary adds an old task that serves, updates the service, and returns a canary that has run for 5 minutes.
func (w *world) canary(traffic swarmspec.CanaryTraffic) *api.Task {
	w.task(api.TaskStateRunning, 8000, 7000)
	svc := w.Service
	svc.Spec.Annotations.Labels = map[string]string{traits.LabelCanaries: "1", swarmspec.LabelCanaryTraffic: string(traffic)}
	svc.Spec.Task.GetContainer().Image, svc.SpecVersion = "web:2", &api.Version{Index: 9}
	svc.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_PAUSED, StartedAt: stamp(310), Message: "canaries await promotion: "}
	t := w.task(api.TaskStateRunning, 310, 300)
	t.SpecVersion, t.Annotations.Labels[taskstate.LabelCanary] = svc.SpecVersion, string(traffic)
	if traffic == swarmspec.CanaryStandby {
		t.Status.Err = condition.TextStandby
	}
	return t
}

func TestCanariesReadinessAndRequiredServices(t *testing.T) {
	const excused = "; not counted: requires db, which has no serving task"
	const back = "not counted: requires db, which has only just come back"
	unavailable := healthcheck.Evidence{ProbeSequence: []healthcheck.Run{{Result: "503"}}, Last: &probe.Answer{Status: 503}}
	withdraw := func(w *world, t *api.Task, more string, e healthcheck.Evidence) {
		t.Status.Err, w.Evidence[t.ID] = "withdrawn: "+unhealthy+more, e
	}
	unready := func(w *world, e healthcheck.Evidence) {
		labels := w.Service.Spec.Task.GetContainer().Labels
		labels["satl.ready.tcp"], labels["satl.ready.return-after"], e.Readiness = "9090", "3", true
		withdraw(w, w.task(api.TaskStateRunning, 500, 40), "", e)
	}
	for want, arrange := range map[string]func(w *world){
		"updating 1/1 : 1 canary healthy for 5m0s; promote with: satl service promote web": func(w *world) { w.canary(swarmspec.CanaryShares) },
		"updating 1/1 : 1 canary without traffic healthy for 5m0s; automatic promotion in 2m0s": func(w *world) {
			w.canary(swarmspec.CanaryStandby)
			w.Service.Spec.Annotations.Labels[swarmspec.LabelPromoteAfter] = "7m"
			w.Service.UpdateStatus.State, w.Service.UpdateStatus.Message = api.UpdateStatus_UPDATING, "watching canaries: "
		},
		"updating 1/1 : 1 canary: a probe has just failed": func(w *world) { w.canary(swarmspec.CanaryShares).Status.Err = condition.TextStreak },
		"updating 1/1 : starting 1 canary: 0 healthy": func(w *world) {
			w.canary(swarmspec.CanaryShares).Status = api.TaskStatus{State: api.TaskStateStarting, Timestamp: stamp(5)}
		},
		"degraded 1/1 probe: canary: its probe gets HTTP 503": func(w *world) { withdraw(w, w.canary(swarmspec.CanaryShares), "", unavailable) },
		"degraded 1/1 probe: its probe gets HTTP 503": func(w *world) { // only the canary serves
			w.canary(swarmspec.CanaryShares)
			withdraw(w, w.Tasks[0], "", unavailable)
		},
		"down 0/1 probe: its probe gets HTTP 503": func(w *world) {
			w.canary(swarmspec.CanaryStandby)
			withdraw(w, w.Tasks[0], "", unavailable)
		},
		"degraded 1/1 exit: canary: crashes with exit code 3": func(w *world) {
			t := w.canary(swarmspec.CanaryShares)
			t.DesiredState, t.Status.State, t.Status.Err = api.TaskStateShutdown, api.TaskStateFailed, crashed
			t.Status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{ExitCode: 3}}
			t.Annotations.Labels[taskstate.LabelEnd], w.Service.UpdateStatus.Message = "failed", "update paused"
		},
		"down 0/1 readiness: not ready: its readiness probe gets HTTP 503": func(w *world) { unready(w, unavailable) },
		"down 0/1 readiness: not ready: nothing listens on 9090":           func(w *world) { unready(w, refused()) },
		"down 0/1 readiness: not ready: its readiness probe passes again: 2 of 3 passes in a row": func(w *world) {
			unready(w, healthcheck.Evidence{ProbeSequence: []healthcheck.Run{{Result: "connected"}}, LastPassed: true, Passes: 2})
		},
		"down 0/1 required: requires db, which has no serving task (db: its probe gets HTTP 503)": func(w *world) {
			withdraw(w, w.task(api.TaskStateRunning, 500, 40), ": not counted: requires output"+excused, unavailable)
		},
		"down 0/1 required: requires db, which has no serving task (db: nothing listens on 8080)": func(w *world) {
			t := w.task(api.TaskStateStarting, 500, 40)
			t.Status.Err, w.Evidence[t.ID] = excused[2:], refused()
		},
		"down 0/1 required: requires db, which has only just come back (db: nothing listens on 8080)": func(w *world) {
			t := w.task(api.TaskStateStarting, 500, 2)
			t.Status.Err, w.Evidence[t.ID] = back, refused()
		},
		"down 0/1 probe: its probe gets HTTP 500": func(w *world) { // the image has arrived
			old, next := w.failed("No such image: web:1", 0)
			old.Status.State, next.DesiredState, next.Status.State = api.TaskStateRejected, api.TaskStateRunning, api.TaskStateStarting
			w.Evidence[next.ID] = healthcheck.Evidence{ProbeSequence: []healthcheck.Run{{Result: "500"}}, Last: &probe.Answer{Status: 500}}
		},
		"healthy 1/1 : all tasks serve": func(w *world) { // likewise, and it has no probe
			w.Service.Spec.Task.GetContainer().Labels = nil
			old, next := w.failed("No such image: web:1", 0)
			old.Status.State, next.DesiredState, next.Status.State = api.TaskStateRejected, api.TaskStateRunning, api.TaskStateRunning
		},
		"updating 0/1 : starting": func(w *world) { w.task(api.TaskStateStarting, 3, 2).Status.Err = back },
		"down 0/1 required: requires db, which has no serving task (db: crashes with exit code 3)": func(w *world) { w.failed(crashed+excused, 3) },
	} {
		w := newWorld()
		arrange(w)
		d := Of(w.Input)
		var kind satl.ProblemKind
		if p := d.Problem; p != nil {
			if kind = p.Kind; p.Required != nil {
				d.Summary += fmt.Sprintf(" (%s: %s)", p.Required.Name, p.Evidence[0])
			}
		}
		if got := fmt.Sprintf("%s %d/%d %s: %s", d.State, d.Serving, d.Desired, kind, d.Summary); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestStderrOvertakenByStdout(t *testing.T) {
	for after, want := range map[int]string{0: "booting", 1: "no DATABASE_URL", 2: "booting", -1: "booting"} {
		w := newWorld()
		old, _ := w.failed(crashed, 3)
		w.Evidence[old.ID] = healthcheck.Evidence{Console: &healthcheck.Console{Lines: strings.Split("no DATABASE_URL,booting", ","), AfterStderr: after}}
		if got := Of(w.Input).Problem.LastWords; got != want {
			t.Errorf("%d lines after stderr: got %q, want %q", after, got, want)
		}
	}
}

func TestRequiredServiceMayHang(t *testing.T) {
	w := newWorld()
	w.Service.Spec.Task.GetContainer().Labels[healthcheck.LabelRequires] = "db"
	task := w.task(api.TaskStateRunning, 500, 40)
	task.Status.Err, w.Evidence[task.ID] = "withdrawn: "+unhealthy, refused()
	if p := Of(w.Input).Problem; p == nil || !strings.HasPrefix(p.Advice, "It requires db, which may hang") {
		t.Errorf("problem: %+v", p)
	}
}

func TestOldTaskIsNotTheCauseOfAPause(t *testing.T) {
	w := newWorld()
	_, next := w.failed(crashed, 3)
	run(next)
	w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_PAUSED}
	w.Service.Spec.Task.ForceUpdate, w.Service.SpecVersion = 1, &api.Version{Index: 1}
	if p := Of(w.Input).Problem; p.Cause != "the rollout is paused after a failure" {
		t.Errorf("cause %q", p.Cause)
	}
}

func TestLaterReportKeepsTheAgeOfHealth(t *testing.T) {
	w := newWorld()
	condition.Condition{Starved: true, WellSince: ago(450)}.Put(&w.task(api.TaskStateRunning, 460, 180).Status)
	if d := Of(w.Input); d.State != satl.Healthy || !d.Since.Equal(ago(450)) {
		t.Errorf("%s since %v", d.State, d.Since)
	}
}
