// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/internal/model/condition"
)

// If the runtime cannot tell whether a container is running, the daemon starts
// all the same. The task of that container fails with the reason.
func TestContainerThatCannotBeAdopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		first, other := webTask(nil), webTask(nil)
		other.ID, other.Slot = "task2", 2
		for _, task := range []*api.Task{first, other} {
			if err := prepared(t, b, task).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		b.close()
		b.rt.stateErr = errors.New("read init.json: damaged")
		b.open()
		defer b.close()
		synctest.Wait()
		err := controllerOf(t, b, first).Wait(t.Context())
		if err == nil || !strings.Contains(err.Error(), "cannot take over container: read init.json: damaged") {
			t.Errorf("the task ended with %v", err)
		}
		id := taskContainerID("task1")
		if b.j.at("delete") < 0 {
			t.Errorf("the container was not deleted: %q", b.j.all())
		}
		if b.traffic.serving(id) || !b.traffic.serving(taskContainerID("task2")) {
			t.Error("want only the other task to serve")
		}
	})
}

// A temporary error in reading a container's state does not end the container:
// the daemon does not start, and the next one adopts the container.
func TestOpenFailsIfContainersCannotBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		task := webTask(nil)
		if err := prepared(t, b, task).Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.close()
		before := len(b.j.all())
		b.rt.stateErr = fmt.Errorf("read init.json: %w", syscall.EMFILE)
		if _, err := Open(t.Context(), b.config()); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("Open: unexpected error %v", err)
		}
		if did := b.j.after(before); len(did) > 0 {
			t.Errorf("the failed Open ran %q", did)
		}
		b.rt.stateErr = nil
		b.open()
		defer b.close()
		synctest.Wait()
		if !b.traffic.serving(taskContainerID(task.ID)) {
			t.Error("the next daemon did not adopt the container")
		}
	})
}

// A container whose records are both damaged is stopped, and keeps its root until it is removed.
func TestContainerWithoutRecordIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.images.j = b.j })
		task := webTask(nil)
		if err := prepared(t, b, task).Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.close()
		id := taskContainerID(task.ID)
		for _, path := range []string{record.File(filepath.Join(b.dir, "executor"), id), record.OldFile(filepath.Join(b.dir, "executor"), id)} {
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		before := len(b.j.all())
		b.open()
		defer b.close()
		synctest.Wait()
		did := b.j.after(before)
		if !slices.Contains(did, "delete") || slices.Contains(did, "release") {
			t.Errorf("want the container deleted and its root kept: %q", did)
		}
		ctl := controllerOf(t, b, task)
		if err := ctl.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "record damaged") {
			t.Errorf("the task ended with %v", err)
		}
		if err := ctl.Remove(t.Context()); err != nil || !slices.Contains(b.j.after(before), "release") {
			t.Errorf("Remove: %v, %q", err, b.j.after(before))
		}
	})
}

// The same for a container whose start may have been interrupted: it is started
// again.
func TestInterruptedStartThatCannotBeAdopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		prepared(t, b, webTask(nil))
		b.close()
		b.rt.stateErr = errors.New("read init.json: damaged")
		b.open()
		defer b.close()
		synctest.Wait()
		if b.j.at("delete") < 0 {
			t.Errorf("the container was not deleted: %q", b.j.all())
		}
		b.rt.stateErr = nil
		if err := controllerOf(t, b, webTask(nil)).Start(t.Context()); err != nil {
			t.Errorf("the next start: %v", err)
		}
	})
}

// A task that ended because its machine restarted says so, also if it ended well when the system was
// shut down. A restart of the daemon alone does not count.
func TestEndByRestartOfMachine(t *testing.T) {
	for _, c := range []struct {
		boot string
		code int
		job  bool
		want bool
	}{
		{"second", -1, false, true}, {"second", 143, false, true}, {"second", 0, false, true}, {"second", 143, true, true}, {"second", 0, true, false},
		{"first", -1, false, false}, {"first", 143, false, false}, {"", -1, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) { b.boot = "first" })
			task := webTask(nil)
			if c.job {
				task.JobIteration = &api.Version{}
			}
			if err := prepared(t, b, task).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			b.close()
			b.rt.end(taskContainerID("task1"), c.code)
			b.boot = c.boot
			b.open()
			defer b.close()
			err := controllerOf(t, b, task).Wait(t.Context())
			if (err == nil) != (c.job && c.code == 0) || err != nil && strings.HasSuffix(err.Error(), condition.TextMachineRestarted) != c.want {
				t.Errorf("boot %q, exit code %d, job %v: Wait returned %v", c.boot, c.code, c.job, err)
			}
		})
	}
}

// If a daemon had no time to remove the container of a removed task, the next
// one does so once, whatever state the container was in.
func TestDiscardedContainerIsRemovedOnce(t *testing.T) {
	for _, c := range []struct {
		state State
		lives bool
	}{{Created, false}, {Running, true}, {Exited, false}} {
		for _, jailed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%v, jail %t", c.state, jailed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := newBench(t, jails, func(b *bench) { b.jails = jailed })
					task := webTask(nil)
					ctl := prepared(t, b, task)
					if c.state != Created {
						if err := ctl.Start(t.Context()); err != nil {
							t.Fatal(err)
						}
					}
					id := taskContainerID(task.ID)
					if c.state == Exited {
						b.rt.end(id, 0)
						synctest.Wait()
					}
					rec := b.record(id)
					if rec.State != c.state {
						t.Fatalf("the container is %v", rec.State)
					}
					b.close()
					rec.Discarded = true
					if err := record.Save(filepath.Join(b.dir, "executor"), rec); err != nil {
						t.Fatal(err)
					}
					before := len(b.j.all())
					b.open()
					defer b.close()
					time.Sleep(time.Minute)
					if left := b.node.List(); len(left) > 0 {
						t.Errorf("the container was not removed; it is %v", left[0].State)
					}
					steps := map[string]int{}
					for _, line := range b.j.after(before) {
						steps[line]++
					}
					// A removal calls delete twice: before and after it checks for a dying jail.
					if !c.lives && (steps["delete"] != 2 || steps["detach "+id] != 1 || steps["unmount"] != 0) || steps["release"] != 1 {
						t.Errorf("removed more than once: %q", b.j.after(before))
					}
				})
			})
		}
	}
}

// A daemon that is killed between two runs of a container leaves the first run listed. That run is
// removed, and the container's root stays.
func TestEarlierRunIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, jails)
		id := created(t, b, nil)
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := b.node.Restart(t.Context(), id, nil, ""); err != nil {
				t.Fatal(err)
			}
		}
		b.close()
		b.images.j, b.rt.listed = b.j, []string{id, id + "-2", id + "-3"}
		b.open()
		defer b.close()
		time.Sleep(time.Minute)
		if b.j.at("release") >= 0 {
			t.Error("the root of a container was released")
		}
		if c, err := b.node.Get(id); err != nil || c.State.String() != "running" {
			t.Errorf("the container is %v, %v", c.State, err)
		}
	})
}
