// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/healthcheck"
	"satld/internal/model/reason"
	"satld/internal/model/restart"
)

// reported returns the report of a task that the leader received.
func (b *bench) reported(taskID string) (r Report, ok bool) {
	b.t.Helper()
	b.leader.mu.Lock()
	defer b.leader.mu.Unlock()
	data, ok := b.leader.reports[taskID]
	if ok {
		if err := json.Unmarshal(data, &r); err != nil {
			b.t.Fatal(err)
		}
	}
	return r, ok
}

func withLeader(b *bench) { b.leader = &fakeLeader{} }

// A report holds the evidence of the failed gate.
func TestReportOfATaskThatNeverPassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader)
		defer b.close()
		failingSwitch(b).Store(true)
		for i := range 50 {
			b.rt.printed = append(b.rt.printed, fmt.Sprintf("line %d", i))
		}
		task := webTask(everySecond(3))
		task.Annotations.Labels = map[string]string{restart.LabelCount: "2"}
		if err := prepared(t, b, task).Start(t.Context()); !failedForHealth(err) {
			t.Fatal(err)
		}
		synctest.Wait()
		r, ok := b.reported("task1")
		if !ok || r.State != "failed" || r.Step != stepGate || r.Name != "health_gate_failed" || r.Detail == "" || r.Gate == nil {
			t.Fatalf("wrong report %+v, %t", r, ok)
		}
		if g := r.Gate; len(g.ProbeSequence) != 1 || g.ProbeSequence[0] != (healthcheck.Run{Result: "exit 7", Count: 3}) || g.Last == nil || g.Last.Output != "gone" {
			t.Errorf("probes %+v, last %+v", g.ProbeSequence, g.Last)
		}
		if c := r.Gate.Compute; c == nil || c.State != "running" || c.Restarts != 2 || c.ExitCode != nil {
			t.Errorf("compute %+v", c)
		}
		if c := r.Gate.Console; c == nil || len(c.Lines) != 40 || c.Lines[39] != "line 49" || !c.Truncated {
			t.Errorf("console %+v", c)
		}
	})
}

// The leader's deadline ends a start whose readiness probe never passes.
func TestReportOfAnOverdueTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader)
		defer b.close()
		b.rt.shell = func(context.Context, string, string) (int, string) { return 1, "no cache" }
		b.rt.printed = []string{"waiting for the cache"}
		task := webTask(nil)
		task.Spec.GetContainer().Labels = map[string]string{"satl.ready.cmd": "check"}
		c := prepared(t, b, task)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		if err := c.Start(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		task = task.Copy()
		task.Annotations.Labels = map[string]string{"satl.rollout.reason": "still starting after 10m"}
		if err := errors.Join(c.Update(t.Context(), task), c.Shutdown(t.Context())); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		r, _ := b.reported("task1")
		if g := r.Gate; r.Step != stepGate || g == nil || !g.Readiness || !g.Failing() || g.Last.Output != "no cache" || len(g.Console.Lines) != 1 {
			t.Errorf("wrong report %+v with %+v", r, g)
		}
	})
}

func TestReportOfATaskThatExited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader)
		defer b.close()
		failingSwitch(b).Store(true)
		c := prepared(t, b, webTask(everySecond(30)))
		time.AfterFunc(1500*time.Millisecond, func() { b.rt.end(taskContainerID("task1"), 9) })
		if err := c.Start(t.Context()); err == nil {
			t.Fatal("the start succeeded")
		}
		synctest.Wait()
		r, _ := b.reported("task1")
		if r.Step != stepGate || r.Gate == nil || r.Gate.Compute.State != "exited" || *r.Gate.Compute.ExitCode != 9 || !strings.Contains(r.Detail, "exit code 9") {
			t.Errorf("wrong report %+v", r)
		}
	})
}

// Only some failures count as failures of a deployment.
func TestReportedFailures(t *testing.T) {
	rollout, proven := map[string]string{"satl.rollout": "now"}, map[string]string{"satl.rollout": "now", "satl.rollout.proven": "now"}
	for name, tc := range map[string]struct {
		labels map[string]string // labels of the task
		probe  *api.HealthConfig
		do     string // what happens to the running task
		step   string // step in the report; "": no report
	}{
		"healthy once, then unhealthy":             {nil, everySecond(2), "unhealthy", ""},
		"the same within its rollout":              {rollout, everySecond(2), "unhealthy", stepGate},
		"the same after its rollout":               {proven, everySecond(2), "unhealthy", ""},
		"crashes":                                  {nil, nil, "crash", ""},
		"crashes within its rollout":               {rollout, nil, "crash", stepApply},
		"crashes after a pass, within its rollout": {rollout, everySecond(2), "crash", stepApply},
		"finishes within its rollout":              {rollout, nil, "finish", ""},
		"is stopped within its rollout":            {rollout, everySecond(2), "stop", ""},
		"is proven, then crashes":                  {rollout, nil, "prove", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, withLeader)
			defer b.close()
			bad := failingSwitch(b)
			task := webTask(tc.probe)
			task.Annotations.Labels = tc.labels
			c := startedTask(t, b, task)
			id := taskContainerID("task1")
			switch tc.do {
			case "unhealthy":
				bad.Store(true)
			case "crash":
				b.rt.end(id, 1)
			case "finish":
				b.rt.end(id, 0)
			case "stop":
				if err := c.Shutdown(t.Context()); err != nil {
					t.Fatal(err)
				}
			case "prove":
				task = task.Copy()
				task.Annotations.Labels = proven
				if err := c.Update(t.Context(), task); err != nil {
					t.Fatal(err)
				}
				b.rt.end(id, 1)
			}
			time.Sleep(10 * time.Second)
			if r, ok := b.reported("task1"); ok != (tc.step != "") || r.Step != tc.step {
				t.Errorf("%s: reported %t, step %q, want %q", name, ok, r.Step, tc.step)
			}
		})
	}
}

// A task that cannot start, and one whose image cannot be pulled, are reported.
func TestReportOfATaskThatWasNotStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader)
		defer b.close()
		b.rt.failCreate = errors.New("exec: 10.1.2.3 says no")
		if err := prepared(t, b, webTask(nil)).Start(t.Context()); err == nil {
			t.Fatal("the start succeeded")
		}
		task := webTask(nil)
		task.ID, task.Spec.GetContainer().Image = "task2", "missing:1"
		if err := controllerOf(t, b, task).Prepare(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "pull image missing:1: ") {
			t.Fatal(err) // `service ps` shows only the first words
		}
		synctest.Wait()
		if r, ok := b.reported("task1"); !ok || r.Step != stepApply || strings.Contains(r.Detail, "10.1.2.3") {
			t.Errorf("wrong report of the failed start: %+v, %t", r, ok)
		}
		if r, ok := b.reported("task2"); !ok || r.Step != StepImage || r.Gate != nil {
			t.Errorf("wrong report of the missing image: %+v, %t", r, ok)
		}
	})
}

// Reports do not delay a stop, and survive an unreachable leader and a restart
// of the daemon.
func TestReportIsEventuallySent(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, withLeader)
			defer func() { b.close() }()
			failingSwitch(b).Store(true)
			b.leader.failReports(errors.New("no leader"))
			b.rt.logsHang = true
			begun := time.Now()
			c := prepared(t, b, webTask(everySecond(2)))
			if err := c.Start(t.Context()); !failedForHealth(err) {
				t.Fatal(err)
			}
			if took := time.Since(begun); took != 2*time.Second+consoleTimeout {
				t.Errorf("the task failed only after %v", took)
			}
			if restarted {
				b.close()
				b.open()
			} else if err := c.Remove(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			b.leader.failReports(nil)
			time.Sleep(5 * time.Second)
			if r, ok := b.reported("task1"); !ok || r.Gate == nil || r.Gate.Console.Note == "" {
				t.Errorf("restarted %t: wrong report %+v, %t", restarted, r, ok)
			}
		})
	}
}

// A report that the leader refuses is not sent again.
func TestRefusedReportIsNotRetried(t *testing.T) {
	for name, err := range map[string]error{
		"here": cerrdefs.ErrNotFound.WithMessage("no such task"), "through another node": status.Error(codes.NotFound, "no such task"),
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, withLeader)
			defer b.close()
			failingSwitch(b).Store(true)
			b.leader.failReports(err)
			if err := prepared(t, b, webTask(everySecond(1))).Start(t.Context()); err == nil {
				t.Fatal("the start succeeded")
			}
			time.Sleep(time.Minute)
			b.leader.failReports(nil)
			time.Sleep(time.Minute)
			if _, ok := b.reported("task1"); ok {
				t.Errorf("%s: the refused report was sent again", name)
			}
		})
	}
}

func TestReportKeepsReasonOfPull(t *testing.T) {
	for _, why := range []reason.Reason{reason.RateLimited, reason.NoMatchingManifest} {
		if detail := imageDetail(fmt.Errorf("registry.lan: %s", why)); !why.In(detail) || strings.Contains(detail, "registry.lan") {
			t.Errorf("want %q and no host: %s", why, detail)
		}
	}
}
