// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
	"satld/jail"
)

func created(t *testing.T, b *bench, host *container.HostConfig) string {
	t.Helper()
	id, _, err := b.node.Create(t.Context(), CreateRequest{Name: "one", Config: &container.Config{Image: "app:1"}, HostConfig: host})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func TestCreatedContainerSurvivesTheDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		id := created(t, b, nil)
		b.close()
		b.open()
		defer b.close()
		if s, err := b.node.Get(id); err != nil || s.State != Created {
			t.Fatalf("after the restart: %+v, %v; want the created container", s, err)
		}
		if err := b.node.Logs(t.Context(), id, jail.LogQuery{}, nil); err != nil {
			t.Errorf("logs of a container that never ran: %v", err)
		}
		if err := b.node.Start(t.Context(), "one"); err != nil {
			t.Fatal(err)
		}
		if s, _ := b.node.Get(id); s.State != Running {
			t.Errorf("state %s after its start", s.State)
		}
		if err := b.node.Start(t.Context(), "one"); !cerrdefs.IsNotModified(err) {
			t.Errorf("a second start: unexpected error %v", err)
		}
		b.rt.end(id, 0)
		synctest.Wait()
	})
}

// `run --rm` of a command that does not exist removes the container, and tells the waiting client.
func TestFailedStartOfAutoRemoveIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		b.rt.failCreate = &jail.StartError{ExitCode: 127, Text: "not found"}
		id := created(t, b, &container.HostConfig{AutoRemove: true})
		removed, err := b.node.Wait(t.Context(), id, container.WaitConditionRemoved)
		if err != nil {
			t.Fatal(err)
		}
		if err := b.node.Start(t.Context(), id); !errors.As(err, new(*jail.StartError)) {
			t.Fatalf("start: unexpected error %v", err)
		}
		if r := <-removed; r.ExitCode != 127 || r.Err != nil {
			t.Errorf("Wait returned %+v", r)
		}
		if _, err := b.node.Get(id); !cerrdefs.IsNotFound(err) {
			t.Errorf("the container still exists: %v", err)
		}
	})
}

// `run --rm` ends even if its container cannot be removed.
func TestWaitEndsWhenRemovalFails(t *testing.T) {
	for _, busy := range []time.Duration{time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			until := time.Now().Add(busy)
			b.images.busy = func() error {
				if time.Now().Before(until) {
					return errors.New("device busy")
				}
				return nil
			}
			id := created(t, b, &container.HostConfig{AutoRemove: true})
			removed, err := b.node.Wait(t.Context(), id, container.WaitConditionRemoved)
			if err != nil {
				t.Fatal(err)
			}
			if err := b.node.Start(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			b.rt.end(id, 0)
			begun := time.Now()
			r := <-removed
			if took := time.Since(begun); took > 2*removalTimeout || (r.Err != nil) != (busy == time.Hour) {
				t.Errorf("busy for %v: %+v after %v", busy, r, took)
			}
		})
	}
}

// `start -a` waits for the next exit before it starts the container.
func TestWaitForTheNextExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		id := created(t, b, nil)
		for code := range 3 {
			next, err := b.node.Wait(t.Context(), id, container.WaitConditionNextExit)
			if err != nil {
				t.Fatal(err)
			}
			if err := b.node.Start(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(time.Second, func() { b.rt.end(id, code) })
			if r := <-next; r.ExitCode != code || r.Err != nil {
				t.Errorf("run %d: %+v", code, r)
			}
			synctest.Wait()
		}
	})
}

func TestNamesAndPortsAreClaimedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		created(t, b, nil)
		_, _, err := b.node.Create(t.Context(), CreateRequest{Name: "one", Config: &container.Config{Image: "app:1"}})
		if !cerrdefs.IsConflict(err) {
			t.Errorf("Create with a used name: unexpected error %v", err)
		}
		if _, _, err := b.node.Create(t.Context(), CreateRequest{Name: "bad/name", Config: &container.Config{Image: "app:1"}}); !cerrdefs.IsInvalidArgument(err) {
			t.Errorf("Create with an invalid name: unexpected error %v", err)
		}
		if _, _, err := b.node.Create(t.Context(), CreateRequest{Config: &container.Config{Image: "missing:1"}}); !cerrdefs.IsNotFound(err) {
			t.Errorf("Create with a missing image: unexpected error %v", err)
		}
		if n := len(b.node.List()); n != 1 {
			t.Errorf("%d containers exist, want 1", n)
		}
	})
}

func TestRemoveNeedsForceWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		id := created(t, b, nil)
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if err := b.node.Remove(t.Context(), id, false, false); !cerrdefs.IsConflict(err) {
			t.Errorf("Remove without force: unexpected error %v", err)
		}
		if err := b.node.Remove(t.Context(), id, true, false); err != nil {
			t.Fatal(err)
		}
		if len(b.node.List()) != 0 {
			t.Error("the container still exists")
		}
	})
}

// When no record can be saved, tasks end all the same, and containers can be removed.
func TestRemoveOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		b := newBench(t, func(b *bench) {
			b.write = func(dir string, r Record) error {
				if full.Load() {
					return syscall.ENOSPC
				}
				return record.Save(dir, r)
			}
		})
		defer b.close()
		c, id := prepared(t, b, webTask(nil)), created(t, b, nil)
		full.Store(true)
		if err := errors.Join(c.Shutdown(t.Context()), c.Remove(t.Context()), b.node.Remove(t.Context(), id, true, false)); err != nil {
			t.Error(err)
		}
		if left := b.node.List(); len(left) > 0 {
			t.Errorf("left behind: %+v", left)
		}
	})
}
