// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
)

// jails sets the bench up with jails as containers, and records every step.
func jails(b *bench) {
	b.jails = true
	b.images.j, b.nets.j = b.j, b.j
}

// A jail is created before it is attached, and deleted before it is detached
// (case jail-2).
func TestOrderOfAJail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, jails)
		defer b.close()
		b.rt.dyingTime = 3 * time.Second
		id := created(t, b, nil)
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		up := []string{"lease", "mount", "create", "attach " + id, "put serving=false", "start", "put serving=true"}
		if got := startSteps(b); !slices.Equal(got, up) {
			t.Errorf("steps of the start: %q, want %q", got, up)
		}
		begun := time.Now()
		if err := b.node.Stop(t.Context(), id, nil, ""); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took != 0 {
			t.Errorf("the end was reported after %v, want at once: it must not wait for the dying jail", took)
		}
		synctest.Wait()
		if slices.ContainsFunc(b.j.all(), func(l string) bool { return strings.HasPrefix(l, "detach") || l == "unmount" }) {
			t.Errorf("the network or root was removed while the jail is dying: %q", b.j.all())
		}
		time.Sleep(10 * time.Second)
		got := b.j.all()[len(up):]
		order := []string{"withdraw", "kill 15", "remove", "delete", "detach " + id, "unmount"}
		at := -1
		for _, step := range order {
			next := slices.Index(got, step)
			if next <= at {
				t.Errorf("steps of the end: %q, want %q in that order", got, order)
			}
			at = next
		}
	})
}

// startSteps returns the journal with its first two steps, which run in parallel, sorted.
func startSteps(b *bench) []string {
	steps := b.j.all()
	slices.Sort(steps[:min(2, len(steps))])
	return steps
}

// On Linux a container joins a network namespace that already exists.
func TestOrderOfANamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.images.j, b.nets.j = b.j, b.j })
		defer b.close()
		id := created(t, b, nil)
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if got, want := startSteps(b), []string{"attach " + id, "mount", "create", "put serving=false", "start", "put serving=true"}; !slices.Equal(got, want) {
			t.Errorf("steps of the start: %q, want %q", got, want)
		}
		b.rt.end(id, 0)
		synctest.Wait()
	})
}

// While the jail of the last run is dying, the next run starts with a new name
// (case jail-1). Interfaces are removed when their jail is gone.
func TestNoJailNameIsUsedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, jails)
		defer b.close()
		b.rt.dyingTime = time.Minute
		id := created(t, b, nil)
		begun := time.Now()
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		for range 20 {
			if err := b.node.Restart(t.Context(), id, nil, ""); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(begun); took != 0 {
			t.Errorf("20 restarts waited %v for dying jails", took)
		}
		names := b.rt.created()
		if slices.Sort(names); len(names) != 21 || len(slices.Compact(names)) != 21 {
			t.Errorf("%d distinct names among %d runs, want 21", len(slices.Compact(names)), len(names))
		}
		// The next daemon continues to count.
		b.close()
		b.open()
		if err := b.node.Restart(t.Context(), id, nil, ""); err != nil {
			t.Fatal(err)
		}
		if last := b.rt.created()[21]; last != id+"-22" {
			t.Errorf("after a restart of the daemon the next run is %s", last)
		}
		time.Sleep(2 * time.Minute)
		for _, name := range b.rt.created()[:21] {
			if b.j.at("detach "+name) < 0 {
				t.Errorf("the interfaces of run %s were not removed", name)
			}
		}
		if b.j.at("unmount") >= 0 {
			t.Error("the root of a running container was unmounted")
		}
	})
}

// A removal does not wait for a dying jail. This daemon or the next one finishes it when the jail is
// gone.
func TestRemovalDoesNotWaitForADyingJail(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, jails)
			defer func() { b.close() }()
			b.rt.dyingTime = time.Minute
			id := created(t, b, nil)
			if err := b.node.Start(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			gone := time.Now().Add(b.rt.dyingTime)
			b.images.busy = func() error {
				if time.Now().Before(gone) {
					return errors.New("device busy")
				}
				return nil
			}
			if err := b.node.Remove(t.Context(), id, true, false); err != nil {
				t.Fatal(err)
			}
			if _, err := b.node.Get(id); !cerrdefs.IsNotFound(err) {
				t.Errorf("the container still exists: %v", err)
			}
			if b.j.at("release") >= 0 {
				t.Error("the root was released while the jail is dying")
			}
			if restarted {
				b.close()
				b.open()
			}
			time.Sleep(2 * time.Minute)
			if b.j.at("release") < 0 || b.j.at("detach "+id) < 0 {
				t.Errorf("restarted %t: the root or interfaces were not removed: %q", restarted, b.j.all())
			}
			if records, strays, _, err := record.LoadAll(filepath.Join(b.dir, "executor")); err != nil || len(records)+len(strays) != 0 {
				t.Errorf("restarted %t: records %v, strays %v, %v", restarted, records, strays, err)
			}
		})
	}
}

// If the root is busy, the removal fails with the reason, and is retried until
// it succeeds (case jail-3).
func TestBusyRootIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		free := time.Now().Add(5 * time.Second)
		b.images.busy = func() error {
			if time.Now().Before(free) {
				return errors.New("refusing to delete: still mounted there: /data")
			}
			return nil
		}
		id := created(t, b, nil)
		if err := b.node.Remove(t.Context(), id, false, false); err == nil || !strings.Contains(err.Error(), "/data") {
			t.Fatalf("remove: unexpected error %v", err)
		}
		synctest.Wait() // for the first retry, during which it is Removing
		if s, err := b.node.Get(id); err != nil || s.State != Dead {
			t.Errorf("the container is %v, %v; want Dead", s.State, err)
		}
		removed, err := b.node.Wait(t.Context(), id, container.WaitConditionRemoved)
		if err != nil {
			t.Fatal(err)
		}
		if r := <-removed; r.Err != nil {
			t.Error(r.Err)
		}
		if time.Now().Before(free) {
			t.Error("the container was removed while its root was busy")
		}
	})
}

// A container without a record that cannot be removed at once is shown, keeps its ID, and is removed
// later.
func TestStrayIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer func() { b.close() }()
		b.close()
		id := taskContainerID("task1")
		if err := os.MkdirAll(filepath.Join(b.dir, "executor", id), 0o700); err != nil {
			t.Fatal(err)
		}
		free := time.Now().Add(5 * time.Second)
		b.images.busy = func() error {
			if time.Now().Before(free) {
				return errors.New("still mounted there: /data")
			}
			return nil
		}
		b.open()
		if s, err := b.node.Get(id); err != nil || s.State != Dead && s.State != Removing {
			t.Errorf("the container is %v, %v; want Dead or Removing", s.State, err)
		}
		if err := prepareStart(t, b, webTask(nil)); err == nil {
			t.Error("a task was started with the ID of a container that is being removed")
		}
		time.Sleep(10 * time.Second)
		if _, err := b.node.Get(id); !cerrdefs.IsNotFound(err) {
			t.Errorf("the container still exists: %v", err)
		}
	})
}

func prepareStart(t *testing.T, b *bench, task *api.Task) error {
	t.Helper()
	c := controllerOf(t, b, task)
	if err := c.Prepare(t.Context()); err != nil && err != exec.ErrTaskPrepared {
		return err
	}
	return c.Start(t.Context())
}
