// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/util/loop"
)

func TestStopCommandForms(t *testing.T) {
	for line, want := range map[string]string{
		`nginx -s quit`:         `["/bin/sh" "-c" "nginx -s quit"]`,
		`[ "$A" = b ] && c`:     `["/bin/sh" "-c" "[ \"$A\" = b ] && c"]`,
		`[ "$A" ] && c`:         `["/bin/sh" "-c" "[ \"$A\" ] && c"]`,
		`[[ -f a ]]`:            `["/bin/sh" "-c" "[[ -f a ]]"]`,
		`["nginx","-s","quit"]`: `["nginx" "-s" "quit"]`,
		` [ "a", "b c" ]`:       `["a" "b c"]`,
		`[ "a" ]`:               `["a"]`,
		`['a']`:                 "JSON array of strings",
		`[ "a", "b"`:            "JSON array of strings",
		`["a", 1]`:              "JSON array of strings",
		`[ ]`:                   "names no command",
		`[""]`:                  "names no command",
		` `:                     "names no command",
		`["a\u0000"]`:           "NUL",
	} {
		argv, err := StopCommand(&container.Config{Labels: map[string]string{LabelStopCommand: line}})
		if got := fmt.Sprintf("%q %v", argv, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

// commanded starts a task that ignores its stop signal, drains for 1 s and has a grace period of 10 s. Its
// stop command takes the given time, and exits with code.
func commanded(t *testing.T, b *bench, health *api.HealthConfig, takes time.Duration, code int) (*api.Task, exec.Controller) {
	t.Helper()
	b.rt.ignoreTerm = true
	b.rt.shell = func(ctx context.Context, _, command string) (int, string) {
		b.j.add("%s", command)
		if !loop.Sleep(ctx, takes) {
			return 137, "cut"
		}
		return code, strings.Repeat("x", 2*maxTail) + "the end"
	}
	task := webTask(health)
	task.ServiceAnnotations.Labels = drainOf("1s")
	spec := task.Spec.GetContainer()
	spec.Labels, spec.StopGracePeriod.Seconds = map[string]string{LabelStopCommand: "command"}, 10
	c := prepared(t, b, task)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return task, c
}

// commandSteps returns the steps of stops in the journal. SIGKILL may be repeated.
func commandSteps(b *bench) string {
	steps := slices.DeleteFunc(b.j.all(), func(l string) bool { return l != "command" && l != "resume" && !strings.HasPrefix(l, "kill ") })
	return strings.Join(slices.CompactFunc(steps, func(a, b string) bool { return a == b && a == "kill 9" }), ", ")
}

func TestStopCommand(t *testing.T) {
	const all, id = "command, kill 15, kill 9", "web.1"
	stop := func(grace int) func(context.Context, *bench, exec.Controller) error {
		return func(ctx context.Context, b *bench, _ exec.Controller) error { return b.node.Stop(ctx, id, &grace, "") }
	}
	// during returns a shutdown that something happens to after 3 s, which is 2 s into the command.
	during := func(event func(context.Context, *bench, exec.Controller) error) func(context.Context, *bench, exec.Controller) error {
		return func(ctx context.Context, b *bench, c exec.Controller) error {
			stopped := make(chan error, 1)
			go func() { stopped <- c.Shutdown(ctx) }()
			time.Sleep(3 * time.Second)
			if err := event(ctx, b, c); err != nil {
				return err
			}
			return <-stopped
		}
	}
	kill := func(ctx context.Context, _ *bench, c exec.Controller) error { return c.Terminate(ctx) }
	// diesAfter returns a shutdown whose command takes some time to die.
	diesAfter := func(d time.Duration) func(context.Context, *bench, exec.Controller) error {
		return func(ctx context.Context, b *bench, c exec.Controller) error {
			shell := b.rt.shell
			b.rt.shell = func(ctx context.Context, id, command string) (int, string) {
				defer time.Sleep(d)
				return shell(ctx, id, command)
			}
			return c.Shutdown(ctx)
		}
	}
	for name, tc := range map[string]struct {
		takes        time.Duration
		code         int
		stop         func(context.Context, *bench, exec.Controller) error
		took         time.Duration
		steps, event string
	}{
		"shares the grace period": {3 * time.Second, 0, stop(10), 11 * time.Second, all, "0 "},
		"fails":                   {0, 3, stop(10), 11 * time.Second, all, "3 exit code 3: " + strings.Repeat("x", maxTail-7) + "the end"},
		"hangs":                   {time.Hour, 0, stop(10), 13 * time.Second, all, "-1 not finished after 10s: cut"},
		"dies before the signal":  {time.Hour, 0, diesAfter(time.Second / 2), 13500 * time.Millisecond, all, "-1 not finished after 10s: cut"},
		"dies too late":           {time.Hour, 0, diesAfter(2 * time.Second), 14 * time.Second, all, "-1 not finished after 10s: cut"},
		"leaves little":           {9 * time.Second, 0, stop(10), 12 * time.Second, all, "0 "},
		"no grace period":         {0, 0, stop(0), time.Second, "kill 15, kill 9", ""},
		"kill":                    {0, 0, kill, 0, "kill 9", ""},
		"killed meanwhile":        {time.Hour, 0, during(kill), 3 * time.Second, "command, kill 9", "-1 "},
		"longer second stop":      {5 * time.Second, 0, during(stop(60)), 11 * time.Second, all, "0 "},
		"shorter second stop":     {time.Hour, 0, during(stop(3)), 8 * time.Second, all, "-1 "},
		"exits meanwhile": {time.Hour, 0, during(func(_ context.Context, b *bench, _ exec.Controller) error {
			b.rt.end(taskContainerID("task1"), 0)
			return nil
		}), 3 * time.Second, "command", "-1 "},
		"hangs in an endless grace period": {time.Hour, 0, func(ctx context.Context, b *bench, c exec.Controller) error {
			b.rt.ignoreTerm = false
			return stop(-1)(ctx, b, c)
		}, 10*time.Minute + time.Second, "command, kill 15", "-1 not finished after 10m0s: cut"},
		"paused": {0, 0, func(ctx context.Context, b *bench, c exec.Controller) error {
			if err := b.node.Pause(ctx, id); err != nil {
				return err
			}
			return c.Shutdown(ctx)
		}, 11 * time.Second, "resume, " + all, "0 "},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				defer b.close()
				_, c := commanded(t, b, nil, tc.takes, tc.code)
				begun := time.Now()
				if err := tc.stop(t.Context(), b, c); err != nil {
					t.Fatal(err)
				}
				if took, steps := time.Since(begun), commandSteps(b); took != tc.took || steps != tc.steps {
					t.Errorf("%s in %v, want %s in %v", steps, took, tc.steps, tc.took)
				}
				synctest.Wait()
				event := ""
				past, _, cancel := b.events.Subscribe(time.Unix(1, 0))
				defer cancel()
				for _, e := range past {
					if e.Action == actionStopCommand {
						event += e.Actor.Attributes["exitCode"] + " " + e.Actor.Attributes["error"]
					}
				}
				if event != tc.event {
					t.Errorf("the event has %q, want %q", event, tc.event)
				}
			})
		})
	}
}

func TestStopCommandOfUnhealthyTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		bad := failingSwitch(b)
		_, c := commanded(t, b, everySecond(2), time.Second, 0)
		bad.Store(true)
		reportedStatus(t, c) // its slow stop
		if err := c.Wait(t.Context()); err == nil || commandSteps(b) != "command, kill 15, kill 9" || b.j.at("withdraw") > b.j.at("command") {
			t.Errorf("ended with %v after %q", err, b.j.all())
		}
	})
}

// Wherever the agent or the daemon is interrupted, there is one command, one signal and one grace period.
func TestInterruptedStopCommand(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		for at := 250 * time.Millisecond; at < 6*time.Second; at += 500 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				defer func() { b.close() }()
				task, c := commanded(t, b, nil, 3*time.Second, 0)
				begun := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), at)
				defer cancel()
				if c.Shutdown(ctx) == nil {
					t.Fatalf("stopped within %v", at)
				}
				if restarted {
					b.close()
					b.open()
					c = controllerOf(t, b, task)
				}
				if err := c.Shutdown(t.Context()); err != nil {
					t.Fatal(err)
				}
				if took, steps := time.Since(begun), commandSteps(b); took.Round(time.Second) != 11*time.Second || steps != "command, kill 15, kill 9" {
					t.Errorf("interrupted after %v, restarted %t: %s in %v", at, restarted, steps, took)
				}
			})
		}
	}
}

func TestStopCommandRunsInEachRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		b.rt.probe = func(string) (int, string) { b.j.add("command"); return 0, "" }
		id, _, err := b.node.Create(t.Context(), CreateRequest{Config: &container.Config{Image: "app:1", Labels: map[string]string{LabelStopCommand: `["/quit"]`}}})
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			if err := b.node.Restart(t.Context(), id, nil, ""); err != nil {
				t.Fatal(err)
			}
		}
		if steps := commandSteps(b); steps != "command, kill 15, command, kill 15" {
			t.Errorf("a start and two restarts: %s", steps)
		}
	})
}
