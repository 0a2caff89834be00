// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/jail"
)

// policyBench runs a container with a restart policy in virtual time.
type policyBench struct {
	*bench
	id string
}

func startWithPolicy(t *testing.T, b *bench, policy container.RestartPolicyMode, limit int) policyBench {
	t.Helper()
	p := policyBench{b, created(t, b, withPolicy(policy, limit))}
	if err := b.node.Start(t.Context(), p.id); err != nil {
		t.Fatal(err)
	}
	return p
}

// exit ends the container's current run.
func (p policyBench) exit(code int) {
	p.t.Helper()
	p.rt.end(p.record(p.id).RuntimeID(), code)
	synctest.Wait()
}

// is fails the test unless the container has that state and number of restarts.
func (p policyBench) is(want State, restarts int) {
	p.t.Helper()
	if s := mustGet(p.t, p.bench, "one"); s.State != want || s.RestartCount != restarts {
		p.t.Errorf("%v after %d restarts, want %v after %d", s.State, s.RestartCount, want, restarts)
	}
}

// A container that fails is restarted after growing delays, until on-failure:N gives up. That also
// holds for jails, which have another name in each run.
func TestContainerIsRestarted(t *testing.T) {
	for _, jails := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) { b.jails = jails })
			defer b.close()
			p := startWithPolicy(t, b, "on-failure", 2)
			for i, delay := range []time.Duration{100 * time.Millisecond, 200 * time.Millisecond} {
				ended, err := b.node.Wait(t.Context(), p.id, container.WaitConditionNextExit)
				if err != nil {
					t.Fatal(err)
				}
				p.exit(3)
				p.is(Restarting, i+1)
				time.Sleep(delay - time.Millisecond)
				synctest.Wait()
				p.is(Restarting, i+1)
				time.Sleep(time.Millisecond)
				synctest.Wait()
				p.is(Running, i+1)
				if r := <-ended; r.ExitCode != 3 || r.Err != nil { // although the next run has begun
					t.Errorf("Wait returned %+v", r)
				}
			}
			p.exit(3)
			p.is(Exited, 2)
			if names := slices.Compact(b.rt.created()); jails != (len(names) == 3) {
				t.Errorf("runs %q", names)
			}
			if err := b.node.Start(t.Context(), p.id); err != nil {
				t.Fatal(err)
			}
			p.is(Running, 0)
			p.exit(0)
			p.is(Exited, 0)
		})
	}
}

// A client that stops a container ends its restarts, also while it waits for one.
func TestStoppedContainerStaysStopped(t *testing.T) {
	for name, stop := range map[string]func(b *bench, id string) error{
		"stop":      func(b *bench, id string) error { return b.node.Stop(b.t.Context(), id, nil, "") },
		"kill":      func(b *bench, id string) error { return b.node.Kill(b.t.Context(), id, "") },
		"kill TERM": func(b *bench, id string) error { return b.node.Kill(b.t.Context(), id, "TERM") },
	} {
		for _, waiting := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				defer func() { b.close() }()
				p := startWithPolicy(t, b, "unless-stopped", 0)
				if waiting {
					p.exit(1)
					p.is(Restarting, 1)
				}
				ended, err := b.node.Wait(t.Context(), p.id, container.WaitConditionNotRunning)
				if err != nil {
					t.Fatal(err)
				}
				if err := stop(b, p.id); err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				if r := <-ended; r.Err != nil {
					t.Errorf("%s: Wait returned %+v", name, r)
				}
				time.Sleep(time.Hour)
				if s := mustGet(t, b, "one"); s.State != Exited {
					t.Errorf("%s, waiting %t: the container is %v", name, waiting, s.State)
				}
				b.close()
				b.open()
				synctest.Wait()
				if s := mustGet(t, b, "one"); s.State != Exited {
					t.Errorf("%s, waiting %t: with the next daemon the container is %v", name, waiting, s.State)
				}
			})
		}
	}
}

// A signal that a program may handle in its own way does not end the restarts.
func TestHangupKeepsThePolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		p := startWithPolicy(t, b, "always", 0)
		if err := b.node.Kill(t.Context(), p.id, "HUP"); err != nil {
			t.Fatal(err)
		}
		p.exit(0)
		p.is(Restarting, 1)
		if err := b.node.Remove(t.Context(), p.id, true, false); err != nil {
			t.Fatal(err)
		}
	})
}

// Requests that need a process are refused while a container waits for its restart, as in Docker.
func TestRequestsWhileRestarting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		p := startWithPolicy(t, b, "always", 0)
		p.exit(1)
		if err := b.node.Start(t.Context(), p.id); !cerrdefs.IsNotModified(err) {
			t.Errorf("start: unexpected error %v", err)
		}
		_, execErr := b.node.Exec(t.Context(), p.id, jail.ExecSpec{})
		for name, err := range map[string]error{
			"pause": b.node.Pause(t.Context(), p.id), "exec": execErr, "remove": b.node.Remove(t.Context(), p.id, false, false),
		} {
			if !cerrdefs.IsConflict(err) || !strings.Contains(err.Error(), "is restarting") {
				t.Errorf("%s: unexpected error %v", name, err)
			}
		}
		if err := b.node.Restart(t.Context(), p.id, nil, ""); err != nil {
			t.Fatal(err)
		}
		p.is(Running, 0)
		if err := b.node.Remove(t.Context(), p.id, true, false); err != nil {
			t.Fatal(err)
		}
		if len(b.node.List()) != 0 {
			t.Error("the container still exists")
		}
	})
}

// The next daemon continues a wait for a restart, and starts the containers that ran when the machine
// went down. Those do not use up their retries.
func TestRestartsSurviveTheDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.boot = "first" })
		defer func() { b.close() }()
		p := startWithPolicy(t, b, "on-failure", 1)
		p.exit(1)
		p.is(Restarting, 1)
		b.close()
		b.open()
		time.Sleep(100 * time.Millisecond)
		synctest.Wait()
		p.is(Running, 1)
		b.close()
		b.rt.end(p.id, -1)
		b.boot = "second"
		b.open()
		synctest.Wait()
		p.is(Running, 1)
		p.exit(1)
		p.is(Exited, 1)
	})
}

// As in Docker, a stopped container with the policy `always` starts with the daemon.
func TestAlwaysStartsWithTheDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer func() { b.close() }()
		p := startWithPolicy(t, b, "always", 0)
		if err := b.node.Stop(t.Context(), p.id, nil, ""); err != nil {
			t.Fatal(err)
		}
		b.close()
		b.open()
		synctest.Wait()
		p.is(Running, 0)
		p.exit(0)
		p.is(Restarting, 1)
		if err := b.node.Stop(t.Context(), p.id, nil, ""); err != nil {
			t.Fatal(err)
		}
	})
}

// A restart that fails is retried, because its cause may pass: a network that is not there yet, or a
// port that is in use.
func TestFailedRestartIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		p := startWithPolicy(t, b, "on-failure", 2)
		b.rt.failNext(errors.New("no network yet"))
		p.exit(1)
		time.Sleep(time.Second) // attempts after 100, 300 and 700 ms
		synctest.Wait()
		p.is(Restarting, 1)
		if s := mustGet(t, b, "one"); !strings.Contains(s.Error, "no network yet") {
			t.Errorf("error %q", s.Error)
		}
		b.rt.failNext(nil)
		time.Sleep(time.Second)
		synctest.Wait()
		p.is(Running, 1)
		b.rt.failNext(&jail.StartError{ExitCode: 127, Text: "not found"})
		p.exit(1)
		time.Sleep(time.Minute)
		p.is(Exited, 2)
	})
}

// A restart by a client does not remove a container of `run --rm`.
func TestRestartKeepsAutoRemove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		id := created(t, b, &container.HostConfig{AutoRemove: true})
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		for range 20 {
			if err := b.node.Restart(t.Context(), id, nil, ""); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if s := mustGet(t, b, id); s.State != Running {
				t.Fatalf("the container is %v", s.State)
			}
		}
		b.rt.end(id, 0)
		synctest.Wait()
		if len(b.node.List()) != 0 {
			t.Error("the ended container still exists")
		}
	})
}

// `update --restart` takes effect at the next end, and is saved.
func TestSetRestartPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer func() { b.close() }()
		p := startWithPolicy(t, b, "no", 0)
		always := container.RestartPolicy{Name: "always"}
		if err := b.node.SetRestartPolicy(t.Context(), p.id, always); err != nil {
			t.Fatal(err)
		}
		b.close()
		b.open()
		synctest.Wait()
		p.exit(0)
		p.is(Restarting, 1)
		if err := b.node.Remove(t.Context(), p.id, true, false); err != nil {
			t.Fatal(err)
		}
		id := created(t, b, &container.HostConfig{AutoRemove: true})
		if err := b.node.SetRestartPolicy(t.Context(), id, always); !cerrdefs.IsConflict(err) {
			t.Errorf("with --rm: unexpected error %v", err)
		}
	})
}

// After a restart of the machine, a container starts after those that it needs.
func TestNeededContainersStartFirst(t *testing.T) {
	for range 5 { // the order of adoption is random
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) { b.boot = "first" })
			defer func() { b.close() }()
			var ids []string
			for _, c := range []struct{ name, needs string }{{"db", ""}, {"app", "db"}, {"web", "app"}, {"log", "web"}} {
				host := withPolicy("always", 0)
				if c.needs != "" {
					host.PidMode = container.PidMode("container:" + c.needs)
				}
				id, _, err := b.node.Create(t.Context(), CreateRequest{Name: c.name, Config: &container.Config{Image: "app:1"}, HostConfig: host})
				if err != nil {
					t.Fatal(err)
				}
				if err := b.node.Start(t.Context(), id); err != nil {
					t.Fatal(err)
				}
				ids = append(ids, id)
			}
			b.close()
			for _, id := range ids {
				b.rt.end(id, -1)
			}
			b.boot = "second"
			b.open()
			synctest.Wait()
			if again := b.rt.created()[len(ids):]; !slices.Equal(again, ids) {
				t.Errorf("restarted in the order %q, want %q", again, ids)
			}
			for _, id := range ids {
				if err := b.node.Remove(t.Context(), id, true, false); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func withPolicy(name container.RestartPolicyMode, limit int) *container.HostConfig {
	return &container.HostConfig{RestartPolicy: container.RestartPolicy{Name: name, MaximumRetryCount: limit}}
}
