// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
)

var inTurn = map[string]string{healthcheck.LabelReplaceParallelism: "1"}

// failingSwitch gives the bench a probe that passes until the returned value is set
// to true.
func failingSwitch(b *bench) *atomic.Bool {
	bad := new(atomic.Bool)
	b.rt.probe = func(string) (int, string) {
		if bad.Load() {
			return 7, "gone"
		}
		return 0, ""
	}
	return bad
}

// failedForHealth reports whether an error is that of a task that was stopped for its health.
func failedForHealth(err error) bool {
	return errors.As(err, new(exec.ExitCoder)) && strings.HasPrefix(err.Error(), "unhealthy")
}

// lastReported has the last result of reportedStatus for each controller.
var lastReported sync.Map

// reportedStatus waits until the Status.Err of a running task changes, and returns it.
func reportedStatus(t *testing.T, c exec.Controller) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer synctest.Wait() // a withdrawal is reported before it is confirmed
	defer cancel()
	go c.Wait(ctx)
	last, _ := lastReported.LoadOrStore(c, c.(*controller).task().Status.Err)
	for {
		cond, text, changed := c.(*controller).Condition(api.TaskStateRunning)
		if text != last && cond.Stop != condition.Ended {
			lastReported.Store(c, text)
			return text
		}
		if !loop.Wait(ctx, changed, -1) {
			t.Fatalf("the status is still %q", text)
		}
	}
}

// An unhealthy task is withdrawn at once, and stopped when the leader allows it
// (case budget-7). The node asks once a second.
func TestUnhealthyWaitsForPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{} })
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(3), inTurn)
		id := taskContainerID("task1")
		bad.Store(true)
		begun := time.Now()
		if text := reportedStatus(t, c); !strings.HasPrefix(text, "withdrawn: unhealthy: 3/3 probes failed, last exit code 7: gone") || !strings.HasSuffix(text, "waiting to be replaced") {
			t.Errorf("the reported status is %q", text)
		}
		if took := time.Since(begun); took != 3*time.Second || b.traffic.serving(id) {
			t.Errorf("withdrawn after %v, want 3s; serving %t", took, b.traffic.serving(id))
		}
		time.Sleep(10*time.Second + time.Millisecond)
		if n := b.leader.times(); n != 11 {
			t.Errorf("the leader was asked %d times in 10 s, want 11", n)
		}
		if s := mustGet(t, b, "web"); s.State != Running || s.Health.Failing.Count != 13 {
			t.Errorf("state %v, streak %d; want the task probed while it waits", s.State, s.Health.Failing.Count)
		}
		b.leader.set(false, errors.New("no leader"))
		time.Sleep(5 * time.Second)
		if b.j.at("kill 15") >= 0 {
			t.Error("the task was stopped without permission")
		}
		b.leader.set(true, nil)
		if err := c.Wait(t.Context()); !failedForHealth(err) || exec.IsTemporary(err) {
			t.Errorf("Wait returned unexpected error %v", err)
		}
		asked := b.leader.times()
		time.Sleep(10 * time.Second)
		if b.leader.times() != asked {
			t.Error("the leader was asked about an ended task")
		}
	})
}

// A task that passes before it is replaced returns to traffic, and the requests end.
func TestRecoveryBeforePermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{} })
		defer b.close()
		bad := failingSwitch(b)
		task, c := running(t, b, everySecond(3), inTurn)
		id := taskContainerID("task1")
		for range 3 {
			bad.Store(true)
			if reportedStatus(t, c) == "" || b.traffic.serving(id) {
				t.Fatal("the unhealthy task was not withdrawn")
			}
			time.Sleep(2500 * time.Millisecond)
			bad.Store(false)
			if text := reportedStatus(t, c); text != "" || !b.traffic.serving(id) {
				t.Fatalf("after a pass: status %q, serving %t", text, b.traffic.serving(id))
			}
			if r := b.record(id); r.Phase != record.PhaseServing || r.Reason != "" {
				t.Errorf("wrong record %+v", r)
			}
			time.Sleep(time.Second + time.Millisecond)
			asked := b.leader.times()
			time.Sleep(10 * time.Second)
			if b.leader.times() != asked {
				t.Error("the leader was asked about a task that passes")
			}
		}
		// The next daemon clears the status reported by the last one.
		task.Status = api.TaskStatus{State: api.TaskStateRunning, Err: "withdrawn: long ago"}
		if text := reportedStatus(t, controllerOf(t, b, task)); text != "" {
			t.Errorf("the reported status is %q", text)
		}
		b.rt.end(id, 0)
		if err := c.Wait(t.Context()); err != nil {
			t.Errorf("a task that recovered and exits 0: %v", err)
		}
	})
}

// A task is stopped at once, whatever the leader answers, if its service has no limit or the task has
// never passed. So it is by an executor without a cluster.
func TestReplacedWithoutPermission(t *testing.T) {
	for name, tc := range map[string]struct {
		labels map[string]string
		leader *fakeLeader
		never  bool // the task never passes
	}{
		"no label":     {nil, &fakeLeader{}, false},
		"never passed": {inTurn, &fakeLeader{}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) { b.leader = tc.leader })
			defer b.close()
			bad := failingSwitch(b)
			bad.Store(tc.never)
			task := webTask(everySecond(2))
			task.ServiceAnnotations.Labels = tc.labels
			c := prepared(t, b, task)
			begun := time.Now()
			err := c.Start(t.Context())
			if !tc.never && err == nil {
				begun = time.Now()
				bad.Store(true)
				err = c.Wait(t.Context())
			}
			if took := time.Since(begun); !failedForHealth(err) || took != 2*time.Second {
				t.Errorf("%s: Wait returned %v after %v", name, err, took)
			}
			if tc.leader.times() != 2 { // before the stop, and after it
				t.Errorf("%s: the leader was asked %d times", name, tc.leader.times())
			}
		})
	}
}

// A leader that does not answer blocks nothing.
func TestHangingLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{hangs: true} })
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(1), inTurn)
		bad.Store(true)
		reportedStatus(t, c)
		time.Sleep(30*time.Second + time.Millisecond)
		if n := b.leader.times(); n != 11 {
			t.Errorf("asked %d times in 30 s, want one request every 3 s", n)
		}
		bad.Store(false)
		if reportedStatus(t, c) != "" || !b.traffic.serving(taskContainerID("task1")) {
			t.Error("a hanging leader keeps a healthy task out of traffic")
		}
		bad.Store(true)
		reportedStatus(t, c)
		if err := c.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// A task that passes and fails again during a request does not cause more
// requests.
func TestOneRequestAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{hangs: true} })
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(1), inTurn)
		bad.Store(true)
		reportedStatus(t, c)
		for range 3 {
			bad.Store(false)
			reportedStatus(t, c)
			bad.Store(true)
			reportedStatus(t, c)
		}
		asked := b.leader.times()
		time.Sleep(30*time.Second + time.Millisecond)
		if n := b.leader.times() - asked; n > 10 {
			t.Errorf("asked %d times in 30 s, want one request every 3 s", n)
		}
	})
}

// After a restart of the daemon, a task that waits to be replaced stays
// withdrawn until it passes, and the requests continue.
func TestWaitingTaskIsAdopted(t *testing.T) {
	for _, recovers := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) { b.leader = &fakeLeader{} })
			defer func() { b.close() }()
			bad := failingSwitch(b)
			task, c := running(t, b, everySecond(2), inTurn)
			id := taskContainerID("task1")
			bad.Store(true)
			text := reportedStatus(t, c)
			b.close()
			asked := b.leader.times()
			b.open()
			task.Status = api.TaskStatus{State: api.TaskStateRunning, Err: text}
			c = controllerOf(t, b, task)
			time.Sleep(10 * time.Second)
			if b.traffic.serving(id) || b.leader.times() < asked+10 || b.j.at("kill 15") >= 0 {
				t.Errorf("serving %t, asked %d more times, calls %q", b.traffic.serving(id), b.leader.times()-asked, b.j.all())
			}
			if recovers {
				bad.Store(false)
				if reportedStatus(t, c) != "" || !b.traffic.serving(id) {
					t.Error("the task does not return to traffic after a pass")
				}
				return
			}
			b.leader.set(true, nil)
			if err := c.Wait(t.Context()); !failedForHealth(err) {
				t.Errorf("Wait returned unexpected error %v", err)
			}
		})
	}
}

// A planned stop of a waiting task needs no permission and has nothing to drain.
func TestPlannedStopOfAWaitingTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{} })
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(2), map[string]string{healthcheck.LabelReplaceParallelism: "2", healthcheck.LabelDrain: "1m"})
		bad.Store(true)
		reportedStatus(t, c)
		begun := time.Now()
		if err := c.Shutdown(t.Context()); err != nil || time.Since(begun) != 0 {
			t.Errorf("Shutdown returned %v after %v, want nil at once", err, time.Since(begun))
		}
	})
}

// A service may fail open to tasks that are running and withdrawn only because
// of their health, not to those that are starting, draining or stopping (case
// pool-8).
func TestFailOpenPhases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{} })
		defer b.close()
		bad := failingSwitch(b)
		bad.Store(true)
		task := webTask(everySecond(3))
		task.ServiceAnnotations.Labels = map[string]string{healthcheck.LabelReplaceParallelism: "1", healthcheck.LabelFailOpen: "true", healthcheck.LabelDrain: "5s"}
		c := prepared(t, b, task)
		id := taskContainerID("task1")
		time.AfterFunc(1500*time.Millisecond, func() {
			if m := b.traffic.backend(id); m.Unhealthy || m.Serving || !m.FailOpen {
				t.Errorf("starting: %+v", m)
			}
			bad.Store(false)
		})
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		bad.Store(true)
		reportedStatus(t, c)
		if m := b.traffic.backend(id); !m.Unhealthy || m.Serving {
			t.Errorf("waiting: %+v", m)
		}
		bad.Store(false)
		reportedStatus(t, c)
		if m := b.traffic.backend(id); m.Unhealthy || !m.Serving {
			t.Errorf("recovered: %+v", m)
		}
		go func() { _ = c.Shutdown(t.Context()) }()
		time.Sleep(time.Second)
		if m := b.traffic.backend(id); m.Unhealthy || m.Serving || !m.Process {
			t.Errorf("draining: %+v", m)
		}
		time.Sleep(10 * time.Second)
	})
}

// A withdrawal is in the condition of the RUNNING task, and no error of Wait. The task still ends as FAILED.
func TestAgentReportsWithdrawal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{} })
		defer b.close()
		bad, task := failingSwitch(b), webTask(everySecond(2))
		task.ServiceAnnotations.Labels = inTurn
		a := startAgent(t, b, task)
		a.after(t, 2*time.Second, api.TaskStateRunning)
		for range 2 {
			bad.Store(false)
			a.after(t, time.Second, api.TaskStateRunning)
			bad.Store(true)
			a.after(t, 2*time.Second, api.TaskStateRunning, "withdrawn: unhealthy")
		}
		b.leader.set(true, nil)
		a.after(t, time.Second, api.TaskStateFailed, "unhealthy")
	})
}

// A permission that arrives when the task has just passed again is not used.
func TestLatePermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{may: true, delay: 1500 * time.Millisecond} })
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(2), inTurn)
		bad.Store(true)
		reportedStatus(t, c)
		bad.Store(false) // it passes while the leader is still answering
		if reportedStatus(t, c) != "" {
			t.Error("the task did not return to traffic")
		}
		time.Sleep(10 * time.Second)
		if !b.traffic.serving(taskContainerID("task1")) || b.j.at("kill 15") >= 0 || b.leader.times() != 1 {
			t.Errorf("asked %d times: %q", b.leader.times(), b.j.all())
		}
	})
}

// Nor does it affect the next failure: the node asks again, once a second, and the task is replaced
// when the leader allows it.
func TestNextPermissionAfterALateOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{may: true, delay: 1500 * time.Millisecond} })
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(2), inTurn)
		bad.Store(true)
		reportedStatus(t, c)
		bad.Store(false)
		reportedStatus(t, c)
		time.Sleep(5 * time.Second)
		b.leader.set(false, nil)
		for range 2 { // it passes and fails again between two requests
			bad.Store(true)
			reportedStatus(t, c)
			bad.Store(false)
			reportedStatus(t, c)
		}
		bad.Store(true)
		reportedStatus(t, c)
		asked := b.leader.times()
		time.Sleep(25*time.Second + time.Millisecond)
		if n := b.leader.times() - asked; n < 9 || n > 11 { // each takes 1.5 s and is followed by one second
			t.Errorf("asked %d times in 25 s", n)
		}
		b.leader.set(true, nil)
		if err := c.Wait(t.Context()); !failedForHealth(err) {
			t.Errorf("Wait returned unexpected error %v", err)
		}
	})
}
