// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
	"satld/traffic"
)

func (f *fakeTraffic) Availability(service, except string) traffic.Availability {
	f.mu.Lock()
	defer f.mu.Unlock()
	a := traffic.Availability{Complete: !f.incomplete, Back: f.back}
	for id, b := range f.backends {
		if b.ServiceName == service && b.Serving && id != except {
			a.Local, a.Detection = a.Local+1, b.Detection
		}
	}
	return a
}

func (f *fakeTraffic) HasService(name string) bool { return f.backend(name).ServiceName == name }

// setService adds or replaces a task of a service, whose probe would notice a hang within 2 minutes.
func (f *fakeTraffic) setService(name string, serving bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.backends[name] = traffic.Backend{ServiceName: name, Serving: serving, Detection: 2 * time.Minute}
}

// agent calls a controller as the cluster's agent does, and keeps the task's status.
type agent struct {
	c    *controller
	last atomic.Pointer[api.TaskStatus]
	stop context.CancelFunc
}

func runAgent(t *testing.T, c exec.Controller, from api.TaskStatus) *agent {
	ctx, stop := context.WithCancel(t.Context())
	a := &agent{c: c.(*controller), stop: stop}
	a.last.Store(&from)
	go func() {
		for task := (&api.Task{Status: from, DesiredState: api.TaskStateRunning}); ctx.Err() == nil && task.Status.State <= api.TaskStateRunning; {
			status, _ := exec.Do(ctx, task, c)
			task.Status = *status
			a.last.Store(status)
		}
	}()
	return a
}

// status returns what the agent would report now.
func (a *agent) status() api.TaskStatus {
	s := *a.last.Load()
	c, text, _ := a.c.Condition(s.State)
	if c.Put(&s); s.State <= api.TaskStateRunning {
		s.Err = text
	}
	return s
}

func startAgent(t *testing.T, b *bench, task *api.Task) *agent {
	return runAgent(t, prepared(t, b, task), api.TaskStatus{State: api.TaskStateStarting})
}

// restart replaces the daemon.
func (a *agent) restart(t *testing.T, b *bench, task *api.Task) *agent {
	a.stop()
	synctest.Wait()
	b.close()
	b.open()
	task.Status = a.status()
	return runAgent(t, controllerOf(t, b, task), task.Status)
}

// after lets time pass, and checks the state and that the error has these parts, or is empty without any.
func (a *agent) after(t *testing.T, d time.Duration, state api.TaskState, parts ...string) string {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	s := a.status()
	ok := s.State == state && (len(parts) > 0 || s.Err == "")
	for _, part := range parts {
		ok = ok && strings.Contains(s.Err, part)
	}
	if !ok {
		t.Fatalf("%v %q, want %v %q", s.State, s.Err, state, parts)
	}
	return s.Err
}

const (
	dbDown = "not counted: requires shop_db, which has no serving task"
	dbBack = "not counted: requires shop_db, which has only just come back"
)

// withDatabase runs a test with a task of a stack that requires its database, and a switch that fails its probe.
func withDatabase(t *testing.T, name string, test func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) { b.leader = &fakeLeader{} })
			defer func() { b.close() }()
			b.traffic.setService("db", true) // not that of the stack
			b.traffic.setService("shop_db", true)
			task := webTask(everySecond(3))
			task.ServiceAnnotations.Labels = map[string]string{healthcheck.LabelRequires: "db", dockerlabel.Stack: "shop"}
			test(t, b, task, failingSwitch(b))
		})
	})
}

func TestRequiredService(t *testing.T) {
	const starting, running, failed = api.TaskStateStarting, api.TaskStateRunning, api.TaskStateFailed
	withDatabase(t, "outage, restart and return", func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool) {
		a := startAgent(t, b, task)
		a.after(t, 2*time.Second, running)
		b.traffic.setService("shop_db", false)
		bad.Store(true)
		a.after(t, 10*time.Minute, running, "withdrawn: unhealthy: 3/3", dbDown)
		a = a.restart(t, b, task)
		a.after(t, 10*time.Minute, running, dbDown)
		b.traffic.setService("shop_db", true)
		bad.Store(false)
		a.after(t, 3*time.Second, running)
	})
	withDatabase(t, "full threshold afterwards", func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool) {
		task.Spec.GetContainer().Labels = map[string]string{"satl.health.replace-after": "20"}
		a := startAgent(t, b, task)
		a.after(t, 2*time.Second, running)
		b.traffic.setService("shop_db", false)
		bad.Store(true)
		a.after(t, time.Minute, running, dbDown)
		b.traffic.setService("shop_db", true)
		b.traffic.setService("web", true)
		a.after(t, 28*time.Second, running, dbBack)
		if text := a.after(t, 19*time.Second, running, "withdrawn"); strings.Contains(text, "not counted") {
			t.Errorf("still excused: %s", text)
		}
		a.after(t, 4*time.Second, failed, "20/20")
	})
	for name, noticed := range map[string]bool{"hang": true, "no hang, all broken": false} {
		withDatabase(t, name, func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool) {
			b.traffic.setService("web", true)
			a := startAgent(t, b, task)
			a.after(t, 2*time.Second, running)
			bad.Store(true)
			a.after(t, 5*time.Second, running, "withdrawn")
			b.traffic.setService("web", false) // its sibling fails a little later
			a.after(t, 2*time.Minute, running, "withdrawn")
			if b.traffic.setService("shop_db", !noticed); noticed {
				a.after(t, 10*time.Minute, running, dbDown)
			} else {
				a.after(t, 15*time.Second, failed, "unhealthy")
			}
		})
	}
	withDatabase(t, "only this task is broken", func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool) {
		b.traffic.setService("web", true)
		a := startAgent(t, b, task)
		a.after(t, 2*time.Second, running)
		bad.Store(true)
		a.after(t, 10*time.Second, failed, "unhealthy")
	})
	withDatabase(t, "starts just after the outage", func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool) {
		b.traffic.back = time.Now()
		bad.Store(true)
		a := startAgent(t, b, task)
		a.after(t, 20*time.Second, starting, dbBack)
		b.rt.end(taskContainerID("task1"), 3)
		a.after(t, 2*time.Second, failed, dbBack)
	})
	withDatabase(t, "label removed", func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool) {
		b.traffic.setService("shop_db", false)
		bad.Store(true)
		a := startAgent(t, b, task)
		a.after(t, time.Minute, starting, dbDown)
		task = task.Copy()
		task.ServiceAnnotations.Labels = nil
		controllerOf(t, b, task)
		a.after(t, 5*time.Second, failed, "3/3")
	})
	withDatabase(t, "incomplete view", func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool) {
		b.traffic.incomplete = true
		b.traffic.setService("shop_db", false)
		a := startAgent(t, b, task)
		a.after(t, 2*time.Second, running)
		bad.Store(true)
		if text := a.after(t, 10*time.Minute, running, "withdrawn"); strings.Contains(text, "not counted") {
			t.Errorf("blames a service whose state is unknown: %s", text)
		}
	})
	withDatabase(t, "waiting for permission", func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool) {
		task.ServiceAnnotations.Labels[healthcheck.LabelReplaceParallelism] = "1"
		a := startAgent(t, b, task)
		a.after(t, 2*time.Second, running)
		bad.Store(true)
		a.after(t, 3*time.Minute, running, "waiting to be replaced")
		b.traffic.setService("shop_db", false)
		if text := a.after(t, 3*time.Second, running, dbDown); strings.Contains(text, "waiting") {
			t.Error(text)
		}
		b.leader.set(true, nil)
		a.after(t, time.Minute, running, dbDown)
	})
	for label, limit := range map[[2]string]time.Duration{
		{"satl.health.first", "1s"}: 135 * time.Second, {"satl.health.start-limit", "4m"}: 4 * time.Minute, {"satl.health.profile", "gate"}: healthcheck.GateBound,
	} {
		withDatabase(t, "starting with "+label[0], func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool) {
			task.Spec.GetContainer().Labels = map[string]string{label[0]: label[1]}
			bad.Store(true)
			a := startAgent(t, b, task)
			a.after(t, 10*time.Second, starting)
			b.traffic.setService("shop_db", false)
			a.after(t, 10*time.Minute, starting, dbDown)
			b.traffic.setService("shop_db", true)
			a.after(t, healthcheck.RequiredGrace+limit-2*time.Second, starting)
			a.after(t, 5*time.Second, failed, "unhealthy")
		})
	}
	for name, down := range map[string]bool{"crash with the database": true, "crash alone": false} {
		withDatabase(t, name, func(t *testing.T, b *bench, task *api.Task, bad *atomic.Bool) {
			bad.Store(true)
			a := startAgent(t, b, task)
			a.after(t, 2*time.Second, starting)
			b.rt.end(taskContainerID("task1"), 3)
			time.Sleep(200 * time.Millisecond) // the task knows first
			b.traffic.setService("shop_db", !down)
			text := a.after(t, 3*time.Second, failed, "task: non-zero exit (3)")
			if reported := len(b.leader.reports) > 0; strings.Contains(text, dbDown) != down || reported == down {
				t.Errorf("%q, record of a failed deploy: %t", text, reported)
			}
		})
	}
}

func TestReadinessBesideLiveness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const starting, running = api.TaskStateStarting, api.TaskStateRunning
		b := newBench(t)
		defer func() { b.close() }()
		dead, unready := failingSwitch(b), new(atomic.Bool)
		b.rt.shell = func(context.Context, string, string) (int, string) {
			if unready.Load() {
				return 1, "no database"
			}
			return 0, ""
		}
		task := labelled(everySecond(3), map[string]string{
			"satl.health.replace-after": "20", "satl.health.start-limit": "10s", "satl.ready.cmd": "ready", "satl.ready.interval": "1s", "satl.ready.return-after": "5",
		})
		serves := func(want bool) {
			t.Helper()
			if got := b.traffic.serving(taskContainerID("task1")); got != want {
				t.Fatalf("serves: %t", got)
			}
		}
		unready.Store(true)
		a := startAgent(t, b, task)
		a.after(t, 5*time.Minute, starting)
		if s := mustGet(t, b, "web.1"); s.Health.Status != healthcheck.Healthy || s.Readiness.Status != healthcheck.Unhealthy || !strings.Contains(s.NotServing, "not ready yet") {
			t.Errorf("live but not ready: %v, %v, %q", s.Health, s.Readiness, s.NotServing)
		}
		dead.Store(true) // the next daemon knows that the start limit is met
		a = a.restart(t, b, task)
		a.after(t, 5*time.Second, starting)
		unready.Store(false)
		a.after(t, 3*time.Second, starting)
		serves(false)
		dead.Store(false)
		a.after(t, 2*time.Second, running)

		if err := b.node.Pause(t.Context(), "web.1"); err != nil {
			t.Fatal(err)
		}
		unready.Store(true)
		time.Sleep(time.Minute)
		if err := b.node.Unpause(t.Context(), "web.1"); err != nil {
			t.Fatal(err)
		}
		serves(true)
		a.after(t, 5*time.Minute, running, "withdrawn: unhealthy: 2/2 readiness probes failed", "no database")
		a = a.restart(t, b, task)
		a.after(t, 10*time.Second, running, "readiness")
		unready.Store(false)
		a.after(t, 3500*time.Millisecond, running, "readiness")
		serves(false)
		a.after(t, 3*time.Second, running)
		serves(true)
		dead.Store(true)
		a.after(t, 25*time.Second, api.TaskStateFailed, "unhealthy: 20/20 probes failed")
	})
}
