// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
)

// running starts a task of service web with these service labels.
func running(t *testing.T, b *bench, health *api.HealthConfig, labels map[string]string) (*api.Task, exec.Controller) {
	t.Helper()
	task := webTask(health)
	task.ServiceAnnotations.Labels = labels
	c := prepared(t, b, task)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return task, c
}

func drainOf(d string) map[string]string { return map[string]string{healthcheck.LabelDrain: d} }

// after returns the journal from line n on.
func (j *journal) after(n int) []string { return j.all()[n:] }

// A task is withdrawn, which is confirmed, then drained, then signalled (case
// update-6).
func TestDrainIsBetweenWithdrawalAndSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.nets = &fakeNetworks{j: b.j} })
		defer b.close()
		_, c := running(t, b, nil, drainOf("5s"))
		b.traffic.stick(1500 * time.Millisecond)
		before := len(b.j.all())
		begun := time.Now()
		stopped := make(chan error)
		go func() { stopped <- c.Shutdown(t.Context()) }()
		time.Sleep(6400 * time.Millisecond) // 1.5 s until the withdrawal is confirmed, 5 s of drain
		id := taskContainerID("task1")
		if got := b.j.after(before); slices.Contains(got, "kill 15") || slices.Contains(got, "remove") {
			t.Errorf("the task was stopped during the drain: %q", got)
		}
		if m := b.traffic.backend(id); m.Serving || !m.Process {
			t.Errorf("wrong backend during the drain: %+v", m)
		}
		if err := <-stopped; err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took != 6500*time.Millisecond {
			t.Errorf("stopped after %v, want 1.5s and 5s", took)
		}
		synctest.Wait()
		got := b.j.after(before)
		at := -1
		for _, step := range []string{"withdraw", "kill 15", "remove", "delete", "detach " + id} {
			next := slices.Index(got, step)
			if next <= at {
				t.Errorf("%q: step %q is too early or missing", got, step)
			}
			at = next
		}
	})
}

func TestUnhealthyTaskIsNotDrained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(2), drainOf("1m"))
		bad.Store(true)
		begun := time.Now()
		if err := c.Wait(t.Context()); err == nil {
			t.Error("an unhealthy task did not fail")
		}
		if took := time.Since(begun); took != 2*time.Second {
			t.Errorf("failed after %v, want its two probes and nothing else", took)
		}
	})
}

// The drain ends when the process ends or is killed.
func TestDrainIsCutShort(t *testing.T) {
	for _, how := range []string{"exit", "kill"} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			_, c := running(t, b, nil, drainOf("10m"))
			begun := time.Now()
			cut := make(chan struct{})
			go func() {
				defer close(cut)
				time.Sleep(time.Second)
				if how == "exit" {
					b.rt.end(taskContainerID("task1"), 0)
				} else if err := c.Terminate(t.Context()); err != nil {
					t.Error(err)
				}
			}()
			if err := c.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(begun); took != time.Second {
				t.Errorf("%s: ended after %v, want 1s", how, took)
			}
			<-cut
			if b.j.at("kill 15") >= 0 {
				t.Errorf("%s: a stop signal was sent: %q", how, b.j.all())
			}
		})
	}
}

// A repeated stop, by the agent or the next daemon, continues the first one: there is one drain, one
// signal and one grace period.
func TestRepeatedStopContinues(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			b.rt.ignoreTerm = true
			task, c := running(t, b, nil, drainOf("4s")) // plus 2 s of grace
			begun := time.Now()
			for range 6 {
				ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
				if err := c.Shutdown(ctx); err == nil {
					t.Fatalf("stopped after %v", time.Since(begun))
				}
				cancel()
				if restarted {
					b.close()
					b.open()
					c = controllerOf(t, b, task)
				}
			}
			defer b.close()
			if err := c.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(begun); took < 6*time.Second || took > 6100*time.Millisecond {
				t.Errorf("restarted %t: stopped after %v, want 4s of drain and 2s of grace", restarted, took)
			}
			terms := 0
			for _, l := range b.j.all() {
				if l == "kill 15" {
					terms++
				}
			}
			if terms != 1 {
				t.Errorf("restarted %t: %d stop signals: %q", restarted, terms, b.j.all())
			}
		})
	}
}

// A second stop may shorten the first, but never extends it.
func TestSecondStopShortensGrace(t *testing.T) {
	for _, tc := range []struct {
		first, second int
		want          time.Duration
	}{
		{60, 3, 4 * time.Second}, {3, 60, 3 * time.Second}, {-1, 5, 6 * time.Second}, {5, -1, 5 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			b.rt.ignoreTerm = true
			id := created(t, b, nil)
			if err := b.node.Start(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			begun := time.Now()
			both := make(chan error, 2)
			go func() { both <- b.node.Stop(t.Context(), id, &tc.first, "") }()
			time.Sleep(time.Second)
			go func() { both <- b.node.Stop(t.Context(), id, &tc.second, "") }()
			for range 2 {
				if err := <-both; err != nil {
					t.Error(err)
				}
			}
			if took := time.Since(begun); took != tc.want {
				t.Errorf("-t %d, then -t %d after 1s: ended after %v, want %v", tc.first, tc.second, took, tc.want)
			}
		})
	}
}

// `docker stop -t -1` waits without a limit, even over a restart of the daemon.
func TestEndlessGraceSurvivesTheDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.rt.ignoreTerm = true
		id := created(t, b, nil)
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		ever := -1
		stopped := make(chan error, 1)
		go func() { stopped <- b.node.Stop(t.Context(), id, &ever, "") }()
		time.Sleep(time.Minute)
		b.close()
		if err := <-stopped; err == nil {
			t.Error("the interrupted stop reported success")
		}
		b.open()
		defer b.close()
		time.Sleep(time.Hour)
		if b.j.at("kill 9") >= 0 {
			t.Errorf("the container was killed: %q", b.j.all())
		}
		b.rt.end(id, 3)
		synctest.Wait()
		if s, err := b.node.Get(id); err != nil || s.State != Exited || s.ExitCode != 3 {
			t.Errorf("the container is %v with exit code %d, %v; want Exited, 3", s.State, s.ExitCode, err)
		}
	})
}

// A stop goes on when its client disconnects.
func TestStopOutlivesItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		_, c := running(t, b, nil, drainOf("3s"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := b.node.Stop(ctx, "web.1", nil, ""); err == nil {
			t.Fatal("the stop succeeded although its client disconnected")
		}
		if err := c.Wait(t.Context()); err != nil {
			t.Errorf("Wait: %v", err)
		}
	})
}

// The agent asks only once for the removal of a task. The container is removed
// even if the agent cancels that request, as when the node joins another
// cluster, or if the daemon ends.
func TestRemovalOutlivesItsAgent(t *testing.T) {
	for _, c := range []struct {
		name      string
		restarted bool
		at        time.Duration // when the agent, or the daemon, ends
	}{
		{"agent, in the drain", false, time.Second}, {"agent, in the grace", false, 4 * time.Second},
		{"daemon, in the drain", true, time.Second}, {"daemon, in the grace", true, 4 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				defer func() { b.close() }()
				b.rt.ignoreTerm = true
				_, ctl := running(t, b, nil, drainOf("3s"))
				ctx, cancel := context.WithTimeout(t.Context(), c.at)
				defer cancel()
				if err := ctl.Remove(ctx); !errors.Is(err, context.DeadlineExceeded) {
					t.Fatalf("Remove returned before the grace period was over: %v", err)
				}
				if c.restarted {
					b.close()
					b.open()
				}
				time.Sleep(10 * time.Second)
				if left := b.node.List(); len(left) != 0 {
					t.Errorf("the container was not removed; it is %v", left[0].State)
				}
				if b.j.at("kill 9") < 0 {
					t.Errorf("the container was not killed: %q", b.j.all())
				}
			})
		})
	}
}

// The end of a task is reported even if the packet filter is broken.
func TestEndIsReportedWithBrokenPacketFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		_, c := running(t, b, nil, nil)
		b.traffic.removeStuck = true
		b.rt.end(taskContainerID("task1"), 4)
		begun := time.Now()
		if err := c.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "(4)") {
			t.Errorf("Wait: unexpected error %v", err)
		}
		if took := time.Since(begun); took > withdrawTimeout {
			t.Errorf("the end was reported only after %v", took)
		}
	})
}

// An update for a task that has ended does not return it to traffic.
func TestEndedTaskStaysOutOfTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		task, c := running(t, b, nil, nil)
		id := taskContainerID("task1")
		b.traffic.removeStuck = true // so that the end takes 5 s
		b.rt.end(id, 0)
		time.Sleep(time.Second)
		if err := c.Update(t.Context(), withReadyLabel(task, "false")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		last := b.j.all()[len(b.j.all())-1]
		if strings.HasPrefix(last, "put") || b.j.at("withdraw") >= 0 {
			t.Errorf("the traffic system got an ended task: %q", b.j.all())
		}
	})
}

// A task that never served has no connections to drain.
func TestStartingTaskIsNotDrained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		failingSwitch(b).Store(true)
		task := webTask(everySecond(100))
		task.ServiceAnnotations.Labels = drainOf("1m")
		c := prepared(t, b, task)
		ended := make(chan error)
		go func() { ended <- c.Start(t.Context()) }()
		time.Sleep(3 * time.Second)
		begun := time.Now()
		if err := c.Shutdown(t.Context()); err != nil || time.Since(begun) != 0 {
			t.Errorf("Shutdown returned %v after %v, want nil at once", err, time.Since(begun))
		}
		<-ended
	})
}
