// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/replica"
	"satld/internal/model/taskstate"
)

func dataTask(id string, mounts ...api.Mount) *api.Task {
	task := webTask(nil)
	task.ID, task.DesiredState, task.Spec.GetContainer().Mounts = id, api.TaskStateRunning, mounts
	return task
}

// tied records on a task that the leader knows its node to have its data.
func tied(task *api.Task) {
	taskstate.Update(task, func(s *taskstate.State) { s.Volume.NodeID = task.NodeID })
}

func (b *bench) hasStarted(task *api.Task) bool {
	synctest.Wait()
	return !b.record(taskContainerID(task.ID)).Started.IsZero()
}

// give does what the leader does with the claim of a task's volume, and returns the volume's directory.
func (a *agent) give(t *testing.T, b *bench, task *api.Task) string {
	t.Helper()
	m := b.record(taskContainerID(task.ID)).Mounts[0]
	given := task.Copy()
	given.Annotations.Labels[replica.LabelVolumes] = replica.Volumes{m.Destination: m.Name}.String()
	if err := a.c.Update(t.Context(), given); err != nil {
		t.Fatal(err)
	}
	*task = *given.Copy()
	return m.Source
}

func TestNewDataWaitsForTheLeader(t *testing.T) {
	readOnly := func(task *api.Task) { task.Spec.GetContainer().Mounts[0].ReadOnly = true }
	for name, c := range map[string]struct {
		mount  api.Mount_MountType
		change func(*api.Task)
		waits  bool
	}{
		"new directory":   {api.MountTypeBind, func(*api.Task) {}, true},
		"new volume":      {api.MountTypeVolume, func(*api.Task) {}, true},
		"known directory": {api.MountTypeBind, tied, false},
		"known volume":    {api.MountTypeVolume, tied, false},
		"read-only":       {api.MountTypeBind, readOnly, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, withLeader, withImageFiles)
				defer b.close()
				b.leader.set(false, errors.New("no leader"))
				task := dataTask("task1", api.Mount{Type: c.mount, Source: "data", Target: "/data"})
				if c.mount == api.MountTypeBind {
					task.Spec.GetContainer().Mounts[0].Source = t.TempDir()
				}
				c.change(task)
				a := startAgent(t, b, task)
				defer a.stop()
				time.Sleep(time.Minute)
				if b.hasStarted(task) == c.waits {
					t.Fatalf("started without a leader: %t", c.waits)
				}
				b.leader.set(true, nil)
				a.after(t, 2*time.Second, api.TaskStateRunning)
			})
		})
	}
}

func TestUnnamedVolumeIsDataBeforeTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader, withImageFiles)
		defer b.close()
		task := dataTask("task1")
		task.Annotations.Labels = replica.NewID().Put(nil)
		a := startAgent(t, b, task)
		defer a.stop()
		time.Sleep(time.Minute)
		if b.hasStarted(task) {
			t.Fatal("the task has started before the leader has accepted its claim")
		}
		if claim := replica.ClaimIn(b.volumes.List()[0].Labels); claim.TaskID != task.ID || claim.Target != "/data" {
			t.Fatalf("the claim is %+v", claim)
		}
		a.give(t, b, task)
		a.after(t, 2*time.Second, api.TaskStateRunning)
	})
}

// A migration often runs the image of a database, only for its client.
func TestMigrationKeepsNoUnchangedVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader, withImageFiles)
		defer b.close()
		task := dataTask("task1")
		task.Annotations.Labels, task.ServiceAnnotations.Labels = replica.NewID().Put(nil), map[string]string{}
		task.Spec.Restart = &api.RestartPolicy{Condition: api.RestartOnNone}
		facts.MarkMigration(task.ServiceAnnotations.Labels)
		a := startAgent(t, b, task)
		a.after(t, time.Second, api.TaskStateRunning)
		b.rt.end(taskContainerID(task.ID), 0)
		a.after(t, time.Second, api.TaskStateCompleted)
		if claim := replica.ClaimIn(b.volumes.List()[0].Labels); claim != (replica.Claim{}) {
			t.Errorf("the claim is %+v", claim)
		}
	})
}

func TestOnlyAnUnchangedVolumeGetsTheNextImagesFiles(t *testing.T) {
	for writes, want := range map[bool]string{false: "next image", true: "image"} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, withLeader, withImageFiles)
			defer b.close()
			task := dataTask("task1")
			task.Annotations.Labels = replica.NewID().Put(nil)
			task.ServiceAnnotations.Labels = task.Annotations.Labels
			a := startAgent(t, b, task)
			synctest.Wait()
			dir := a.give(t, b, task)
			a.after(t, 2*time.Second, api.TaskStateRunning)
			if writes {
				writeData(t, filepath.Join(dir, "dump"), "rows")
			}
			b.rt.end(taskContainerID(task.ID), 0)
			a.after(t, time.Second, api.TaskStateCompleted)

			writeData(t, filepath.Join(b.images.root, "data/file"), "next image")
			next := task.Copy()
			next.ID = "task2"
			a = startAgent(t, b, next)
			defer a.stop()
			a.after(t, time.Second, api.TaskStateRunning)
			if got, err := os.ReadFile(filepath.Join(dir, "file")); err != nil || string(got) != want {
				t.Errorf("after a write (%t), the image's file has %q, %v", writes, got, err)
			}
			if _, err := os.Stat(filepath.Join(dir, "dump")); (err == nil) != writes {
				t.Errorf("after a write (%t): %v", writes, err)
			}
		})
	}
}

func TestStopRemovesOnlyAnUnchangedVolume(t *testing.T) {
	for writes, want := range map[bool]int{false: 0, true: 1} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, withLeader, withImageFiles)
			defer b.close()
			task := dataTask("task1")
			task.Annotations.Labels = replica.Derived("web").Put(nil)
			a := startAgent(t, b, task)
			defer a.stop()
			synctest.Wait()
			dir := a.give(t, b, task)
			a.after(t, 2*time.Second, api.TaskStateRunning)
			if writes {
				writeData(t, filepath.Join(dir, "dump"), "rows")
			}
			task.DesiredState = api.TaskStateShutdown
			if err := errors.Join(a.c.Update(t.Context(), task), a.c.Shutdown(t.Context())); err != nil {
				t.Fatal(err)
			}
			if left := len(b.volumes.List()); left != want {
				t.Errorf("after a write (%t), %d volumes are left", writes, left)
			}
		})
	}
}

func writeData(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCrashReportsWhetherDataHasChanged(t *testing.T) {
	for name, c := range map[string]struct {
		source    string // below the directory
		run       func(t *testing.T, dir string) error
		untouched bool
	}{
		"reads":          {"", func(*testing.T, string) error { return nil }, true},
		"sets the mode":  {"", func(_ *testing.T, dir string) error { return os.Chmod(dir+"/db", 0o400) }, true},
		"temporary file": {"", func(t *testing.T, dir string) error { writeData(t, dir+"/pid", "1"); return os.Remove(dir + "/pid") }, true},
		"writes":         {"", func(t *testing.T, dir string) error { writeData(t, dir+"/db", "format 2"); return nil }, false},
		"deletes":        {"", func(_ *testing.T, dir string) error { return os.Remove(dir + "/db") }, false},
		"reads a file":   {"db", func(*testing.T, string) error { return nil }, true},
		"writes a file":  {"db", func(t *testing.T, dir string) error { writeData(t, dir+"/db", "format 2"); return nil }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, dir := newBench(t, withLeader), t.TempDir()
				defer b.close()
				writeData(t, dir+"/db", "old")
				task := dataTask("task1", api.Mount{Type: api.MountTypeBind, Source: filepath.Join(dir, c.source), Target: "/data"})
				taskstate.Update(task, func(s *taskstate.State) { s.Rollout.DataOf = "task0" })
				a := startAgent(t, b, task)
				a.after(t, time.Second, api.TaskStateRunning)
				if err := c.run(t, dir); err != nil {
					t.Fatal(err)
				}
				b.rt.end(taskContainerID(task.ID), 1)
				a.after(t, time.Second, api.TaskStateFailed, "non-zero exit")
				if got := condition.Of(&api.Task{Status: a.status()}).Untouched; got != c.untouched {
					t.Errorf("Untouched is %t", got)
				}
			})
		})
	}
}
