// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"satld/executor/internal/record"
)

// A frozen process accepts connections but never answers. It gets none until it
// is unpaused, even under the next daemon. Then its probe decides as before.
func TestPausedTaskGetsNoTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(2), nil)
		id := taskContainerID("task1")
		check := func(when string, serving bool) {
			t.Helper()
			m, s := b.traffic.backend(id), mustGet(t, b, id)
			if m.Serving != serving || m.Unhealthy || s.Serving != serving || !serving && s.NotServing != "withdrawn: paused" {
				t.Errorf("%s: backend %+v, serving %t, reason %q", when, m, s.Serving, s.NotServing)
			}
		}
		check("before", true)
		if err := b.node.Pause(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		check("paused", false)
		if b.j.at("withdraw") > b.j.at("pause") {
			t.Errorf("the container was paused before it was withdrawn: %q", b.j.all())
		}
		if text := reportedStatus(t, c); text != "withdrawn: paused" {
			t.Errorf("the reported status is %q", text)
		}
		b.close()
		b.open()
		defer b.close()
		check("paused, under the next daemon", false)
		if err := b.node.Unpause(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		check("unpaused", true)
		bad.Store(true)
		time.Sleep(10 * time.Second)
		if s := mustGet(t, b, id); s.State != Exited {
			t.Errorf("the container was unhealthy after it was unpaused, but is still %v", s.State)
		}
	})
}

// A container whose SIGKILL could not be sent keeps running and keeps its traffic.
func TestFailedKillKeepsTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		running(t, b, nil, nil)
		id := taskContainerID("task1")
		b.rt.failKill = errors.New("no such runtime")
		if err := b.node.Kill(t.Context(), id, ""); err == nil {
			t.Error("the kill did not fail")
		}
		if s := mustGet(t, b, id); !s.Serving || !b.traffic.serving(id) {
			t.Errorf("the container does not serve: %q", s.NotServing)
		}
	})
}

// A daemon that is killed during a commit does not leave the container frozen.
func TestInterruptedCommitIsResumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		running(t, b, nil, nil)
		id := taskContainerID("task1")
		c, err := b.node.containerAPI.registry.find(id)
		if err == nil {
			_, err = b.node.freeze(t.Context(), c)
		}
		if err != nil {
			t.Fatal(err)
		}
		b.close()
		b.open()
		defer b.close()
		if s := mustGet(t, b, id); s.State != Running || !s.Serving || b.j.at("resume") < 0 {
			t.Errorf("under the next daemon, the container is %v, serving %t: %q", s.State, s.Serving, b.j.all())
		}
	})
}

// A daemon that is killed at any step leaves no container frozen, unless a client has paused it.
func TestKillDuringPause(t *testing.T) {
	for name, do := range map[string]func(b *bench, id string) error{
		"commit or snapshot": func(b *bench, id string) error {
			c, err := b.node.containerAPI.registry.find(id)
			if err != nil {
				return err
			}
			resume, err := b.node.freeze(b.t.Context(), c)
			if err == nil {
				resume()
			}
			return err
		},
		"client": func(b *bench, id string) error {
			return errors.Join(b.node.Pause(b.t.Context(), id), b.node.Unpause(b.t.Context(), id))
		},
	} {
		for steps, finished := 0, false; !finished; steps++ {
			t.Run(fmt.Sprintf("%s/%d", name, steps), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var left atomic.Int64 // steps until the kill; later ones have no effect
					left.Store(math.MaxInt64)
					killed := func() bool { return left.Add(-1) < 0 }
					b := newBench(t, func(b *bench) {
						b.rt.killed = killed
						b.write = func(dir string, r Record) error {
							if killed() {
								return nil
							}
							return record.Save(dir, r)
						}
					})
					running(t, b, nil, nil)
					id := taskContainerID("task1")
					synctest.Wait()
					left.Store(int64(steps))
					if err := do(b, id); err != nil {
						t.Fatal(err)
					}
					finished = left.Load() >= 0
					b.close()
					left.Store(math.MaxInt64)
					b.open()
					defer b.close()
					p, s := b.rt.process(id), mustGet(t, b, id)
					if p.frozen && (s.State != Paused || name != "client") {
						t.Errorf("under the next daemon, the container is %v, but frozen", s.State)
					}
					if s.State == Paused {
						if err := b.node.Unpause(t.Context(), id); err != nil || p.frozen {
							t.Errorf("the container cannot be resumed: %v", err)
						}
					}
				})
			})
		}
	}
}

// A full disk does not leave a container frozen.
func TestPauseThatCannotBeSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := false
		b := newBench(t, func(b *bench) {
			b.write = func(dir string, r Record) error {
				if full {
					return syscall.ENOSPC
				}
				return record.Save(dir, r)
			}
		})
		defer b.close()
		running(t, b, nil, nil)
		id := taskContainerID("task1")
		synctest.Wait()
		full = true
		err := b.node.Pause(t.Context(), id)
		if s := mustGet(t, b, id); !errors.Is(err, syscall.ENOSPC) || s.State != Running || b.rt.process(id).frozen {
			t.Errorf("the container is %v, frozen %t: %v", s.State, b.rt.process(id).frozen, err)
		}
		full = false
	})
}
