// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/jail"
)

// If the shim dies while a container is created and nothing of it is left, the
// start is retried. If the shim dies each time, the task fails.
func TestStartIsRetried(t *testing.T) {
	for _, jails := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) { b.jails = jails })
			defer b.close()
			b.rt.failCreates = 2
			if err := prepared(t, b, webTask(nil)).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			id := taskContainerID("task1")
			if rec := b.record(id); rec.State != Running || rec.Error != "" || !b.traffic.serving(id) {
				t.Errorf("wrong record after the start: %+v", rec)
			}
			names := b.rt.created()
			if want := []string{id, id, id}; !jails && !slices.Equal(names, want) {
				t.Errorf("created %v, want %v", names, want)
			}
			if want := []string{id, id + "-2", id + "-3"}; jails && !slices.Equal(names, want) {
				t.Errorf("created jails %v, want %v, each with a new name", names, want)
			}

			other := webTask(nil)
			other.ID, other.Slot = "task2", 2
			b.rt.failCreates = 3
			if err := prepared(t, b, other).Start(t.Context()); !errors.Is(err, jail.ErrCreateInterrupted) {
				t.Errorf("with a shim that dies each time: unexpected error %v", err)
			}
		})
	}
}

// A container's process can resolve names as soon as it runs, so its networks are known
// before. Otherwise it would see the names of all networks.
func TestNetworksAreKnownBeforeTheProcessRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		id := created(t, b, nil)
		b.rt.failStart = errors.New("no such program")
		if err := b.node.Start(t.Context(), id); !errors.Is(err, b.rt.failStart) {
			t.Fatalf("unexpected error %v", err)
		}
		if got, want := b.j.all(), []string{"create", "put serving=false", "remove"}; !slices.Equal(got[:min(3, len(got))], want) {
			t.Errorf("steps of a failed start: %q, want %q", got, want)
		}
		b.rt.failStart = nil
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if !b.traffic.serving(id) {
			t.Error("the container does not serve after its second start")
		}
	})
}

// The networks do not wait for the root, and are removed again if it cannot be mounted.
func TestRootAndNetworksInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.nets.j = b.j })
		defer b.close()
		id, full := created(t, b, nil), errors.New("disk full")
		b.images.mountErr = func() error {
			if synctest.Wait(); b.j.at("attach "+id) < 0 {
				t.Error("the networks wait for the root")
			}
			return full
		}
		if err := b.node.Start(t.Context(), id); !errors.Is(err, full) {
			t.Errorf("unexpected error %v", err)
		}
		if b.j.at("detach "+id) < 0 {
			t.Errorf("the networks are left: %q", b.j.all())
		}
	})
}

// Clients show the report as an error, which a task that passes soon does not need.
func TestLongStartIsReportedLate(t *testing.T) {
	for _, passes := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			b.images.startPeriod, b.images.interval = time.Hour, time.Second
			task := webTask(nil)
			task.Spec.GetContainer().Labels = map[string]string{healthcheck.LabelInherit: "true"}
			if !passes {
				b.rt.probe = func(string) (int, string) { return 1, "not yet" }
			}
			a := startAgent(t, b, task)
			if passes {
				a.after(t, longStartAfter, api.TaskStateRunning)
				return
			}
			a.after(t, longStartAfter-1, api.TaskStateStarting)
			a.after(t, 1, api.TaskStateStarting, condition.TextStartLimit)
			if limit := healthcheck.ReportedStart(&api.Task{Status: a.status()}); limit < time.Hour {
				t.Errorf("the leader allows %v", limit)
			}
		})
	}
}
