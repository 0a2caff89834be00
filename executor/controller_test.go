// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/internal/model/condition"
)

func controllerOf(t *testing.T, b *bench, task *api.Task) exec.Controller {
	t.Helper()
	c, err := b.node.Controller(task)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func mustGet(t *testing.T, b *bench, name string) Snapshot {
	t.Helper()
	s, err := b.node.Get(name)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func prepared(t *testing.T, b *bench, task *api.Task) exec.Controller {
	t.Helper()
	c := controllerOf(t, b, task)
	if err := c.Prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

// A task is RUNNING when its probe has passed.
func TestStartReturnsAtTheFirstPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		bad := failingSwitch(b)
		bad.Store(true)
		c := prepared(t, b, webTask(everySecond(10)))
		begun := time.Now()
		time.AfterFunc(3500*time.Millisecond, func() { bad.Store(false) })
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took != 4*time.Second {
			t.Errorf("RUNNING after %v, want 4s: the first probe that passed", took)
		}
		// The settings are shown with defaults, including the interval before the first pass.
		if hc := mustGet(t, b, "web").Config.Healthcheck; hc.StartInterval != time.Second || hc.Retries != 10 || hc.Timeout != time.Second {
			t.Errorf("the healthcheck is shown as %+v", hc)
		}
		if want := []string{"create", "put serving=false", "start", "put serving=false", "put serving=true"}; !slices.Equal(b.j.all(), want) {
			t.Errorf("got %q, want %q", b.j.all(), want)
		}
	})
}

func TestStartWithoutProbeReturnsAtOnceAndServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		c := prepared(t, b, webTask(nil))
		begun := time.Now()
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if time.Since(begun) != 0 || !b.traffic.serving(taskContainerID("task1")) {
			t.Errorf("Start took %v, serving %t; want 0s, true", time.Since(begun), b.traffic.serving(taskContainerID("task1")))
		}
		if s, err := b.node.Get("web"); err != nil || s.Health != nil {
			t.Errorf("the image's HEALTHCHECK was inherited: %+v, %v", s.Health, err)
		}
	})
}

// A task is not killed before its withdrawal is confirmed (case pool-4).
func TestStopWaitsForTheWithdrawal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		c := prepared(t, b, webTask(nil))
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.traffic.stick(1500 * time.Millisecond)
		begun := time.Now()
		if err := c.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took != 1500*time.Millisecond+record.PublishedDrain || b.j.at("withdraw") > b.j.at("kill 15") {
			t.Errorf("stopped after %v: %q", took, b.j.all())
		}
	})
}

func TestStopWithBrokenPacketFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		c := prepared(t, b, webTask(nil))
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.traffic.stick(time.Hour)
		begun := time.Now()
		if err := c.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took != withdrawTimeout+healthcheck.PoolWait+record.PublishedDrain {
			t.Errorf("stopped after %v, want %v", took, withdrawTimeout+healthcheck.PoolWait+record.PublishedDrain)
		}
	})
}

// On an overloaded host a healthy task runs for as long as it is in the pool.
func TestStopWithSlowPacketFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		c := startedTask(t, b, webTask(nil))
		const slow = 75 * time.Second
		b.traffic.stick(slow)
		begun := time.Now()
		if err := c.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took != slow+record.PublishedDrain {
			t.Errorf("stopped after %v, want %v: %q", took, slow+record.PublishedDrain, b.j.all())
		}
	})
}

// A task is RUNNING only once it is in the pool, unless the packet filter is broken.
func TestStartWithSlowPacketFilter(t *testing.T) {
	for slow, want := range map[time.Duration]time.Duration{20 * time.Second: 20 * time.Second, time.Hour: withdrawTimeout + entryTimeout} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			b.traffic.putStuck = true
			b.traffic.stick(slow)
			begun := time.Now()
			startedTask(t, b, webTask(nil))
			if took := time.Since(begun); took != want {
				t.Errorf("RUNNING after %v, want %v", took, want)
			}
		})
	}
}

// A rollout would stop the task to which the packet filter still leads.
func TestSuccessorWaitsForBrokenPacketFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		startedTask(t, b, webTask(nil))
		b.traffic.putStuck = true
		b.traffic.stick(time.Hour)
		begun, successor := time.Now(), webTask(nil)
		successor.ID = "successor"
		startedTask(t, b, successor)
		if took := time.Since(begun); took != time.Hour {
			t.Errorf("RUNNING after %v, want it only after the repair", took)
		}
	})
}

// A kill ends the wait of an earlier stop for the packet filter.
func TestKillWhileStopWaitsForPacketFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		c := startedTask(t, b, webTask(nil))
		b.traffic.stick(time.Hour)
		begun, stopped := time.Now(), make(chan error)
		go func() { stopped <- c.Shutdown(t.Context()) }()
		time.Sleep(2 * withdrawTimeout)
		if err := errors.Join(c.Terminate(t.Context()), <-stopped); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took != 3*withdrawTimeout {
			t.Errorf("killed after %v, want %v", took, 3*withdrawTimeout)
		}
	})
}

// A healthy task is adopted without disturbing it (case verdict-6 A). Its
// health is "starting" again, with a streak of 0.
func TestAdoptedTaskKeepsServing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		c := prepared(t, b, webTask(everySecond(3)))
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.close()
		before := len(b.j.all())
		b.open()
		defer b.close()
		id := taskContainerID("task1")
		if !b.traffic.serving(id) {
			t.Error("a healthy task lost its traffic when the daemon restarted")
		}
		s, err := b.node.Get("web.1")
		if err != nil || s.Health == nil || s.Health.Status.String() != "starting" || s.Health.Failing.Count != 0 || len(s.Health.Log) != 0 {
			t.Errorf("health after the restart: %+v, %v", s.Health, err)
		}
		time.Sleep(2 * time.Second)
		if s, _ := b.node.Get("web.1"); s.Health.Status.String() != "healthy" {
			t.Errorf("the adopted task was not probed again: health %v", s.Health.Status)
		}
		if again := controllerOf(t, b, webTask(everySecond(3))); again.Prepare(t.Context()) != exec.ErrTaskPrepared {
			t.Error("an adopted task was prepared again")
		}
		for _, line := range b.j.all()[before:] {
			if line == "create" || line == "start" || strings.HasPrefix(line, "kill") || line == "delete" {
				t.Errorf("the adopted task was disturbed: %s", line)
			}
		}
		b.rt.end(id, 3)
		if err := controllerOf(t, b, webTask(nil)).Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "non-zero exit (3)") {
			t.Errorf("Wait of an adopted task: %v", err)
		}
	})
}

// An unhealthy task never returns to traffic, and the next daemon continues its
// stop (case verdict-6 B).
func TestUnhealthyTaskIsStoppedByTheNextDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.rt.ignoreTerm = true
		bad := failingSwitch(b)
		task := webTask(everySecond(1))
		c := prepared(t, b, task)
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		bad.Store(true)
		time.Sleep(1500 * time.Millisecond) // unhealthy, and in its grace period
		b.close()
		b.open()
		defer b.close()
		if b.traffic.serving(taskContainerID("task1")) {
			t.Error("a withdrawn task serves again after a restart")
		}
		if err := controllerOf(t, b, task).Wait(t.Context()); !failedForHealth(err) {
			t.Errorf("Wait returned unexpected error %v", err)
		}
	})
}

// A starting task continues to start, and is not started twice (case verdict-6
// C).
func TestStartingTaskIsAdopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		bad := failingSwitch(b)
		bad.Store(true)
		task := webTask(everySecond(100))
		c := prepared(t, b, task)
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		if err := c.Start(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Start returned %v", err)
		}
		cancel()
		b.close()
		b.open()
		defer b.close()
		if b.traffic.serving(taskContainerID("task1")) {
			t.Error("a starting task serves after a restart of the daemon")
		}
		bad.Store(false)
		if err := controllerOf(t, b, task).Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		starts := 0
		for _, l := range b.j.all() {
			if l == "start" {
				starts++
			}
		}
		if starts != 1 {
			t.Errorf("the container was started %d times", starts)
		}
	})
}

func TestShutdownBeforeStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		c := prepared(t, b, webTask(nil))
		if err := c.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := c.Remove(t.Context()); err != nil {
			t.Fatal(err)
		}
		if b.j.at("start") >= 0 || len(b.node.List()) != 0 {
			t.Errorf("calls %q, %d containers left", b.j.all(), len(b.node.List()))
		}
	})
}

func TestPrepareRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		task := webTask(nil)
		task.Spec.GetContainer().Image = "missing:1"
		if err := controllerOf(t, b, task).Prepare(t.Context()); err == nil || !strings.Contains(err.Error(), "missing:1") {
			t.Errorf("Prepare with a missing image: unexpected error %v", err)
		}
		task = webTask(nil)
		task.Spec.GetContainer().Secrets = []*api.SecretReference{{SecretID: "s"}}
		if err := controllerOf(t, b, task).Prepare(t.Context()); err == nil {
			t.Error("a secret that is not a file was accepted and ignored")
		}
		if len(b.node.List()) != 0 {
			t.Error("a refused task left a container")
		}
	})
}

func TestFailedStartLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		b.rt.failCreate = errors.New("exec: \"/app\": no such file")
		c := prepared(t, b, webTask(nil))
		if err := c.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "no such file") {
			t.Fatalf("Start returned %v", err)
		}
		if b.j.at("delete") < 0 {
			t.Errorf("the failed container was not deleted: %q", b.j.all())
		}
	})
}

func TestPausedTaskIsNotProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		var probes atomic.Int64
		b.rt.probe = func(string) (int, string) { probes.Add(1); return 0, "" }
		c := prepared(t, b, webTask(everySecond(3)))
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := b.node.Pause(t.Context(), "web.1"); err != nil {
			t.Fatal(err)
		}
		before := probes.Load()
		time.Sleep(10 * time.Second)
		if probes.Load() != before {
			t.Errorf("%d probes while paused", probes.Load()-before)
		}
		if err := b.node.Unpause(t.Context(), "web.1"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(1100 * time.Millisecond)
		if probes.Load() == before {
			t.Error("the task was not probed within an interval after it was unpaused")
		}
	})
}

// The next daemon finishes a stop within the rest of the grace period.
func TestStopIsFinishedByTheNextDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.rt.ignoreTerm = true
		task := webTask(everySecond(3))
		c := prepared(t, b, task)
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		dies, die := context.WithCancel(t.Context())
		go func() { _ = c.Shutdown(dies) }()
		time.Sleep(record.PublishedDrain + 500*time.Millisecond) // the signal was sent
		die()
		b.close()
		time.Sleep(500 * time.Millisecond)
		b.open()
		defer b.close()
		if err := controllerOf(t, b, task).Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "137") {
			t.Errorf("Wait returned %v, want the exit of a killed task", err)
		}
		if took := time.Since(begun); took != record.PublishedDrain+2*time.Second {
			t.Errorf("ended %v after the stop began, want drain and grace of 2s", took)
		}
	})
}

// A start that was interrupted by a crash leaves nothing behind, and can be
// repeated.
func TestInterruptedStartIsCleanedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		id := created(t, b, nil)
		b.close()
		before := len(b.j.all())
		b.open()
		defer b.close()
		synctest.Wait()
		if lines := b.j.all()[before:]; !slices.Contains(lines, "delete") {
			t.Errorf("the interrupted start was not cleaned up: %q", lines)
		}
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
	})
}

// The description must not change between calls: the agent would open a new
// session and write to the store.
func TestDescriptionIsTheSameEachTime(t *testing.T) {
	b := newBench(t)
	defer b.close()
	e := b.node
	first, err := e.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for range 50 {
		again, err := e.Describe(t.Context())
		if err != nil || !reflect.DeepEqual(first, again) {
			t.Fatalf("the description was %v, then %v, %v", first, again, err)
		}
	}
}

// A power cut can take the record of a new container. That is no failure of its task.
func TestRecordLostInPowerCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		for state, want := range map[api.TaskState]bool{api.TaskStatePreparing: false, api.TaskStateStarting: true} {
			task := webTask(everySecond(10))
			task.Status.State = state
			c := controllerOf(t, b, task).(*controller)
			err := c.Start(t.Context())
			if cond, _, _ := c.Condition(api.TaskStateFailed); err == nil || (cond.Cause == condition.MachineRestarted) != want {
				t.Errorf("%v: %+v, %v", state, cond, err)
			}
		}
	})
}
