// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"bytes"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/internal/model/events"
	"satld/internal/model/facts"
	"satld/internal/model/oneoff"
	"satld/volume"
)

// withImageFiles gives every image a volume /data with a file, and a file /etc/conf.
func withImageFiles(b *bench) {
	b.images.root, b.images.volumes = b.t.TempDir(), map[string]struct{}{"data": {}}
	for _, name := range []string{"data/file", "etc/conf"} {
		path := filepath.Join(b.images.root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			b.t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("image"), 0o644); err != nil {
			b.t.Fatal(err)
		}
	}
}

// held lists the volumes: "name:users", where an anonymous one is called "anonymous".
func (b *bench) held() string {
	var list []string
	for _, v := range b.volumes.List() {
		name := v.Name
		if v.Anonymous() {
			name = "anonymous"
		}
		list = append(list, name+":"+string(rune('0'+len(v.Users))))
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func (b *bench) wantHeld(when, want string) {
	b.t.Helper()
	if got := b.held(); got != want {
		b.t.Errorf("%s: volumes %q, want %q", when, got, want)
	}
}

// Volumes exist and are filled when the container is created. They are the container's until it
// is removed, and the anonymous ones can be removed with it.
func TestVolumesOfContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withImageFiles)
		id := created(t, b, &container.HostConfig{Binds: []string{"named:/data/logs", filepath.Join(t.TempDir(), "new") + ":/bind"}})
		mounts := mustGet(t, b, id).Mounts
		if len(mounts) != 3 || mounts[2].Destination != "/data" || mounts[2].Driver != "local" {
			t.Fatalf("mounts: %+v", mounts)
		}
		if data, err := os.ReadFile(filepath.Join(mounts[2].Source, "file")); err != nil || string(data) != "image" {
			t.Errorf("the new volume was not filled: %q, %v", data, err)
		}
		b.wantHeld("created", "anonymous:1 named:1")
		b.close()
		b.open()
		defer b.close()
		b.wantHeld("after a restart", "anonymous:1 named:1")
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if st, err := os.Stat(mounts[1].Source); err != nil || !st.IsDir() {
			t.Errorf("the missing source of a bind mount was not created: %v", err)
		}
		other, _, err := b.node.Create(t.Context(), CreateRequest{Config: &container.Config{Image: "app:1"}, HostConfig: &container.HostConfig{VolumesFrom: []string{id}}})
		if err != nil {
			t.Fatal(err)
		}
		b.wantHeld("with --volumes-from", "anonymous:2 named:2")
		if err := b.node.Remove(t.Context(), id, true, true); err != nil {
			t.Fatal(err)
		}
		b.wantHeld("removed while another container has them", "anonymous:1 named:1")
		if err := b.node.Remove(t.Context(), other, false, true); err != nil {
			t.Fatal(err)
		}
		b.wantHeld("all removed", "named:0")
		past, _, cancel := b.events.Subscribe(time.Unix(1, 0))
		defer cancel()
		var seen []string
		for _, m := range past {
			if m.Type == "volume" && m.Actor.ID == "named" {
				seen = append(seen, string(m.Action))
			}
		}
		if want := []string{"mount", "unmount"}; !slices.Equal(seen, want) {
			t.Errorf("events %q, want %q", seen, want)
		}
	})
}

// A container that cannot be created leaves none of the volumes that were created for it.
func TestFailedCreationLeavesNoVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool // for records of filled volumes
		b := newBench(t, withImageFiles, func(b *bench) {
			b.write = func(dir string, r Record) error {
				if full.Load() && !r.Mounts[0].Unfilled {
					return syscall.ENOSPC
				}
				return record.Save(dir, r)
			}
		})
		defer b.close()
		if _, _, err := b.volumes.Create(t.Context(), volume.Spec{Name: "old"}, ""); err != nil {
			t.Fatal(err)
		}
		for _, binds := range [][]string{{"old:/a", "new:/b", "other:/etc/conf"}, {"old:/a", "../x:/b"}} {
			_, _, err := b.node.Create(t.Context(), CreateRequest{Name: "one", Config: &container.Config{Image: "app:1"}, HostConfig: &container.HostConfig{Binds: binds}})
			if err == nil {
				t.Errorf("%q: created", binds)
			}
			b.wantHeld(err.Error(), "old:0")
		}
		full.Store(true)
		if _, _, err := b.node.Create(t.Context(), CreateRequest{Name: "one", Config: &container.Config{Image: "app:1"}}); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("created although its volumes could not be recorded: %v", err)
		}
		b.wantHeld("full disk", "old:0")
		if left := b.node.List(); len(left) > 0 {
			t.Errorf("left behind: %+v", left)
		}
	})
}

// If the daemon was killed between the record of a container and its volumes, its start creates
// them.
func TestStartCreatesMissingVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withImageFiles)
		id := created(t, b, nil)
		rec := b.record(id)
		b.close()
		name := rec.Mounts[0].Name
		rec.Mounts[0].Unfilled = true
		if err := record.Save(filepath.Join(b.dir, "executor"), rec); err != nil {
			t.Fatal(err)
		}
		b.events = new(events.Log)
		b.volumes.Release(name, id)
		if err := b.volumes.Remove(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		b.open()
		defer b.close()
		b.wantHeld("before the start", "")
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		b.wantHeld("after the start", "anonymous:1")
		if _, err := os.Stat(filepath.Join(mustGet(t, b, id).Mounts[0].Source, "file")); err != nil {
			t.Errorf("the volume was not filled: %v", err)
		}
	})
}

// A volume can leave the node although a container that has ended names it. The next daemon has nothing to
// say about that until the container is started or removed.
func TestVolumeOfEndedContainerMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		b := newBench(t, withImageFiles)
		id := created(t, b, nil)
		name := b.record(id).Mounts[0].Name
		if err := errors.Join(b.volumes.Depart(t.Context(), name, "move1"), b.volumes.Finish(t.Context(), "move1", true)); err != nil {
			t.Fatal(err)
		}
		b.close()
		defer slog.SetDefault(slog.Default())
		slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
		b.open()
		defer b.close()
		if strings.Contains(log.String(), name) {
			t.Errorf("the new daemon complains: %s", &log)
		}
		if err := b.node.Start(t.Context(), id); err == nil || !strings.Contains(err.Error(), "no such volume") {
			t.Errorf("start without the volume: %v", err)
		}
		if err := b.node.Remove(t.Context(), id, false, false); err != nil {
			t.Errorf("remove: %v", err)
		}
	})
}

// A volume of a service outlives its tasks, and is created with the labels of the spec. The
// anonymous volumes of a task are removed with it.
func TestVolumesOfTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := &fakeLeader{}
		b := newBench(t, withImageFiles, func(b *bench) { b.leader = leader })
		defer b.close()
		task := webTask(nil)
		task.Spec.GetContainer().Mounts = []api.Mount{{
			Type: api.MountTypeVolume, Source: "db-{{.Task.Slot}}", Target: "/db",
			VolumeOptions: &api.Mount_VolumeOptions{Labels: map[string]string{"of": "{{.Service.Name}}"}},
		}}
		c := prepared(t, b, task)
		if leader.volumes != 1 { // so that a successor returns here, however soon the task fails
			t.Errorf("%d reports of volumes before the start", leader.volumes)
		}
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.wantHeld("running", "anonymous:1 db-1:1")
		if v, err := b.volumes.Get("db-1"); err != nil || v.Labels["of"] != "web" {
			t.Errorf("volume %+v, %v", v, err)
		}
		if err := c.Remove(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.wantHeld("removed", "db-1:0")
	})
}

func TestExternalVolumeIsNotCreated(t *testing.T) {
	for name, create := range map[string]func(*testing.T, *bench, *api.Task) error{
		"task": func(t *testing.T, b *bench, task *api.Task) error {
			return controllerOf(t, b, task).Prepare(t.Context())
		},
		"one-off command": func(t *testing.T, b *bench, task *api.Task) error {
			_, err := b.node.CreateOneOff(t.Context(), oneoff.Order{Task: oneoff.Task{Task: task}})
			return err
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			var service swarm.ServiceSpec
			facts.MarkExternal(&service, "db-{{.Task.Slot}}")
			task := webTask(nil)
			task.ServiceAnnotations.Labels = service.Labels
			task.Spec.GetContainer().Mounts = []api.Mount{
				{Type: api.MountTypeVolume, Source: "own", Target: "/own"},
				{Type: api.MountTypeVolume, Source: "db-{{.Task.Slot}}", Target: "/db/{{.Task.Slot}}"},
			}
			if err := create(t, b, task); err == nil || !strings.Contains(err.Error(), "external volume db-1 is not on this node: create or import") {
				t.Errorf("%s: %v", name, err)
			}
			b.wantHeld("refused "+name, "")
			if _, _, err := b.volumes.Create(t.Context(), volume.Spec{Name: "db-1"}, ""); err != nil {
				t.Fatal(err)
			}
			if err := create(t, b, task); err != nil {
				t.Errorf("%s with the volume: %v", name, err)
			}
			b.wantHeld("created "+name, "db-1:1 own:1")
		})
	}
}

// The next task of a service sets the labels with a meaning for satld as its spec has them now. Other labels are
// only for new volumes, as in Docker.
func TestLabelsOfExistingVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		existing := map[string]string{volume.LabelSchedule: "daily:1", volume.LabelBefore: "sync", "tier": "back"}
		if _, _, err := b.volumes.Create(t.Context(), volume.Spec{Name: "db", Labels: existing}, ""); err != nil {
			t.Fatal(err)
		}
		task := webTask(nil)
		task.Spec.GetContainer().Mounts = []api.Mount{{
			Type: api.MountTypeVolume, Source: "db", Target: "/db",
			VolumeOptions: &api.Mount_VolumeOptions{Labels: map[string]string{volume.LabelSchedule: "daily:2", "tier": "front"}},
		}}
		prepared(t, b, task)
		want := map[string]string{volume.LabelSchedule: "daily:2", volume.LabelBefore: "sync", "tier": "back"}
		if v, err := b.volumes.Get("db"); err != nil || !maps.Equal(v.Labels, want) {
			t.Errorf("labels %v, %v, want %v", v.Labels, err, want)
		}
	})
}

// A task whose bind mount has no source is refused before its container exists.
func TestTaskWithMissingSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		task := webTask(nil)
		task.Spec.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeBind, Source: "/missing", Target: "/db"}}
		err := controllerOf(t, b, task).Prepare(t.Context())
		if err == nil || err.Error() != `invalid mount config for type "bind": bind source path does not exist: /missing` {
			t.Errorf("prepare: %v", err)
		}
		if len(b.node.List()) > 0 {
			t.Error("a container was created")
		}
	})
}
