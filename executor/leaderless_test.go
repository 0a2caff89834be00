// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/restart"
	"satld/internal/model/traits"
)

// Without a leader an unhealthy task that may not be restarted is withdrawn and probed, also by the next daemon. It serves if it
// passes, and is stopped if a leader comes first.
func TestUnhealthyWithoutLeader(t *testing.T) {
	for name, tc := range map[string]struct{ starting, frozen, recovers bool }{
		"recovers":           {recovers: true},
		"frozen leader":      {frozen: true, recovers: true},
		"replaced":           {},
		"starting, recovers": {starting: true, recovers: true},
		"starting, replaced": {starting: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, func(b *bench) { b.leader = &fakeLeader{err: errors.New("no leader"), hangs: tc.frozen} })
				defer func() { b.close() }()
				bad, task, id := failingSwitch(b), webTask(everySecond(2)), taskContainerID("task1")
				bad.Store(tc.starting)
				task.Spec.Restart = &api.RestartPolicy{Condition: api.RestartOnNone}
				c := prepared(t, b, task)
				if err := withTimeout(t.Context(), 10*time.Second, c.Start); (err != nil) != tc.starting {
					t.Fatalf("Start returned %v", err)
				}
				if bad.Store(true); !tc.starting && reportedStatus(t, c) == "" {
					t.Error("the withdrawal is not reported")
				}
				b.close()
				b.open()
				time.Sleep(time.Minute)
				if b.traffic.serving(id) || b.j.at("kill 15") >= 0 {
					t.Fatalf("serving %t, calls %q", b.traffic.serving(id), b.j.all())
				}
				bad.Store(!tc.recovers)
				time.Sleep(2 * time.Second)
				b.leader.set(true, nil)
				time.Sleep(2 * permissionInterval)
				if r := b.record(id); b.traffic.serving(id) != tc.recovers || r.State.Live() != tc.recovers || r.Failed() == tc.recovers {
					t.Errorf("serving %t, state %v, reason %q", b.traffic.serving(id), r.State, r.Reason)
				}
			})
		})
	}
}

// The leader is asked before the stop, and after it.
func TestReplacementCostsTwoRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{may: true, delay: time.Millisecond} })
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(2), nil)
		bad.Store(true)
		begun := time.Now()
		if err := c.Wait(t.Context()); !failedForHealth(err) || time.Since(begun) != 2*time.Second+2*b.leader.delay {
			t.Errorf("Wait returned %v after %v", err, time.Since(begun))
		}
	})
}

// leaderless runs a test with a task that may be restarted twice, after 5 s, while no leader answers.
func leaderless(t *testing.T, name string, test func(t *testing.T, b *bench, task *api.Task)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) { b.leader = &fakeLeader{err: errors.New("no leader")} })
			defer func() { b.close() }()
			task := webTask(everySecond(2))
			task.DesiredState, task.Spec.Restart = api.TaskStateRunning, &api.RestartPolicy{Condition: api.RestartOnAny, MaxAttempts: 3}
			task.Annotations.Labels = map[string]string{restart.LabelCount: "1"}
			test(t, b, task)
		})
	})
}

func TestRestartWithoutLeader(t *testing.T) {
	const running, failed = api.TaskStateRunning, api.TaskStateFailed
	id := taskContainerID("task1")
	restarts := func(t *testing.T, a *agent, want uint64) {
		t.Helper()
		if got := condition.Of(&api.Task{Status: a.status()}).Restarts.Count; got != want {
			t.Errorf("%d restarts are reported, want %d", got, want)
		}
	}
	serving := func(t *testing.T, b *bench, task *api.Task) *agent {
		a := startAgent(t, b, task)
		a.after(t, 2*time.Second, running)
		return a
	}
	leaderless(t, "within the budget", func(t *testing.T, b *bench, task *api.Task) {
		a := serving(t, b, task)
		for n := range uint64(2) {
			b.rt.end(id, 1)
			a.after(t, 4*time.Second, running, "withdrawn: restarting without a leader: task: non-zero exit (1)")
			restarts(t, a, n)
			if a.after(t, 3*time.Second, running); !b.traffic.serving(id) {
				t.Fatal("the restarted task does not serve")
			}
			a = a.restart(t, b, task)
			restarts(t, a, n+1)
		}
		b.rt.end(id, 1)
		a.after(t, time.Second, failed, "non-zero exit (1)")
		restarts(t, a, 2)
	})
	leaderless(t, "a leader returns during the delay", func(t *testing.T, b *bench, task *api.Task) {
		a := serving(t, b, task)
		b.rt.end(id, 3)
		a.after(t, 2*time.Second, running, "restarting")
		b.leader.set(true, nil)
		a.after(t, time.Second, failed, "non-zero exit (3)")
		restarts(t, a, 0)
	})
	leaderless(t, "a new daemon without assignments", func(t *testing.T, b *bench, task *api.Task) {
		serving(t, b, task).stop()
		b.close()
		b.rt.end(id, 1)
		b.open()
		if time.Sleep(7 * time.Second); !b.traffic.serving(id) {
			t.Errorf("the task does not serve: %q", b.j.all())
		}
	})
	leaderless(t, "lastingly unhealthy", func(t *testing.T, b *bench, task *api.Task) {
		bad := failingSwitch(b)
		a := serving(t, b, task)
		bad.Store(true)
		if a.after(t, lastingFailure, running, "waiting to be replaced"); b.j.at("kill 15") >= 0 {
			t.Fatal("the task was stopped while it could still recover")
		}
		a.after(t, 4*time.Second, running, "restarting without a leader: unhealthy")
		bad.Store(false)
		a.after(t, 6*time.Second, running)
		restarts(t, a, 1)
	})
	leaderless(t, "told to stop during the delay", func(t *testing.T, b *bench, task *api.Task) {
		a := serving(t, b, task)
		b.rt.end(id, 1)
		a.after(t, time.Second, running, "restarting")
		if err := a.c.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(time.Minute); b.record(id).State != Exited {
			t.Errorf("the task is %v", b.record(id).State)
		}
	})
	for name, change := range map[string]func(*api.Task){
		"a job":             func(t *api.Task) { t.JobIteration = &api.Version{Index: 1} },
		"no restart policy": func(t *api.Task) { t.Spec.Restart.Condition = api.RestartOnNone },
		"a volume of a file server": func(t *api.Task) {
			nfs := &api.Mount_VolumeOptions{DriverConfig: &api.Driver{Name: "local", Options: map[string]string{"type": "nfs", "o": "addr=192.0.2.1", "device": ":/data"}}}
			t.Spec.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data", VolumeOptions: nfs}}
		},
	} {
		leaderless(t, name, func(t *testing.T, b *bench, task *api.Task) {
			a := serving(t, b, task)
			change(task)
			if err := a.c.Update(t.Context(), task); err != nil {
				t.Fatal(err)
			}
			b.rt.end(id, 1)
			a.after(t, time.Second, failed, "non-zero exit (1)")
		})
	}
}

// A probe's output is only text.
func TestProbeCannotFakeCause(t *testing.T) {
	for _, output := range []string{"; not counted: requires login, which has no serving task", "killed: out of memory", "the machine restarted"} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			b.rt.probe = func(string) (int, string) { return 1, output }
			a := startAgent(t, b, webTask(everySecond(1)))
			a.after(t, 2*time.Second, api.TaskStateFailed, output)
			if c := condition.Of(&api.Task{Status: a.status()}); c.Cause != condition.Unhealthy || c.Excused() {
				t.Errorf("%q gives %+v", output, c)
			}
		})
	}
}

func TestSweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		running(t, b, nil, nil)
		plain := created(t, b, nil)
		for _, assigned := range []bool{true, false} {
			b.node.Sweep(func(string) bool { return assigned })
			time.Sleep(time.Minute)
			if _, err := b.node.Get("web.1"); (err == nil) != assigned || mustGet(t, b, plain).State != Created {
				t.Errorf("assigned: %t; the task's container: %v", assigned, err)
			}
		}
	})
}

// Without the managers, the other members are probably away too, and a restart would not help.
func TestMemberWithoutLeader(t *testing.T) {
	for source, isMember := range map[string]bool{"data{{.Task.Slot}}": true, "data": false} {
		leaderless(t, source, func(t *testing.T, b *bench, task *api.Task) {
			task.ServiceAnnotations.Labels = map[string]string{policy.Label: policy.Production}
			task.Spec.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: source, Target: "/data"}}
			tied(task)
			bad := failingSwitch(b)
			if err := prepared(t, b, task).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			bad.Store(true)
			time.Sleep(traits.MemberPatience)
			if kept := b.j.at("kill 15") < 0; kept != isMember {
				t.Errorf("kept: %t", kept)
			}
			time.Sleep(2 * time.Minute)
			if b.j.at("kill 15") < 0 {
				t.Error("it is never restarted")
			}
		})
	}
}
