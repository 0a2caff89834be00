// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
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

	"satld/internal/model/volumeapi"
	"satld/volume"
)

// snapshotStore replaces the snapshots of a store.
type snapshotStore struct {
	*volume.Store
	take func(ctx context.Context, freeze volume.Freeze) error
}

func (s snapshotStore) Snapshot(ctx context.Context, _ string, snap volume.Snapshot, freeze volume.Freeze) (volume.Snapshot, error) {
	return snap, s.take(ctx, freeze)
}

// dbVolume is a volume whose commands before and after a snapshot are "before" and "after".
func dbVolume(t *testing.T, b *bench) {
	t.Helper()
	_, _, err := b.volumes.Create(t.Context(), volume.Spec{Name: "db", Labels: map[string]string{
		volume.LabelBefore: "before", volume.LabelAfter: "after", volume.LabelTimeout: "5s",
	}}, "")
	if err != nil {
		t.Fatal(err)
	}
}

func TestFailingScheduleIsDescribed(t *testing.T) {
	store, err := volume.Open(volume.Config{StateDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := store.Create(t.Context(), volume.Spec{Name: "db", Labels: map[string]string{volume.LabelSchedule: "hourly:1"}}, ""); err != nil {
		t.Fatal(err)
	}
	e := &taskExecutor{supervisor: &supervisor{runtime: &fakeRuntime{}, registry: newRegistry(), volumes: &containerVolumes{store: store}}}
	for want, failure := range map[string]error{"db": errors.New("no space"), "": nil} {
		store.SetScheduleError("db", failure)
		if d, err := e.Describe(t.Context()); err != nil || d.Engine.Labels[volumeapi.FailingLabel] != want {
			t.Errorf("after %v: %v, %v", failure, d, err)
		}
	}
}

// runWith starts a container with a volume, and returns its ID.
func runWith(t *testing.T, b *bench, name, bind string) string {
	t.Helper()
	id, _, err := b.node.Create(t.Context(), CreateRequest{Name: name, Config: &container.Config{Image: "app:1"}, HostConfig: &container.HostConfig{Binds: []string{bind}}})
	if err == nil {
		err = b.node.Start(t.Context(), id)
	}
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// journalShell makes commands in containers write their names to the journal.
func journalShell(b *bench) {
	b.rt.shell = func(_ context.Context, _, command string) (int, string) {
		b.j.add("%s", command)
		return 0, ""
	}
}

// The commands run in the container that writes to the volume, and the one after the snapshot
// whatever happens before it.
func TestCommandsAroundSnapshot(t *testing.T) {
	full := func(context.Context, volume.Freeze) error { return errors.New("no space left") }
	for _, c := range []struct {
		name  string
		shell func(ctx context.Context, command string) (int, string)
		take  func(context.Context, volume.Freeze) error
		want  string
		says  []string // in the error; none is success
	}{
		{name: "success", want: "before snapshot after"},
		{name: "command before it fails", want: "before after",
			shell: func(_ context.Context, command string) (int, string) {
				if command == "before" {
					return 3, strings.Repeat("much ", 1000) + "output: locked\n"
				}
				return 0, ""
			},
			says: []string{"no snapshot taken of volume db: the command of label satl.volume.snapshots.before failed in container db1: exit code 3: ", "output: locked"}},
		{name: "command before it hangs", want: "before after",
			shell: func(ctx context.Context, command string) (int, string) {
				if command == "before" {
					<-ctx.Done()
				}
				return -1 * len(ctx.Done()), ""
			},
			says: []string{"not finished after 5s (see label satl.volume.snapshots.timeout)"}},
		{name: "snapshot fails", want: "before snapshot after", take: full, says: []string{"no space left"}},
		{name: "command after it fails", want: "before snapshot after",
			shell: func(_ context.Context, command string) (int, string) {
				if command == "after" {
					return 1, "still locked"
				}
				return 0, ""
			},
			says: []string{"snapshot one of volume db was taken, but the command of label satl.volume.snapshots.after failed in container db1: exit code 1: still locked"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				defer b.close()
				dbVolume(t, b)
				b.node.store = snapshotStore{b.volumes, func(ctx context.Context, freeze volume.Freeze) error {
					b.j.add("snapshot")
					if c.take != nil {
						return c.take(ctx, freeze)
					}
					return nil
				}}
				id := runWith(t, b, "db1", "db:/data")
				runWith(t, b, "reader", "db:/data:ro")
				paused := runWith(t, b, "paused", "db:/data")
				if err := b.node.Pause(t.Context(), paused); err != nil {
					t.Fatal(err)
				}
				b.rt.shell = func(ctx context.Context, in, command string) (int, string) {
					b.j.add("%s", command)
					if in != id {
						t.Errorf("%s runs in container %s", command, in)
					}
					if c.shell == nil {
						return 0, ""
					}
					return c.shell(ctx, command)
				}
				begun := len(b.j.all())
				snap, err := b.node.SnapshotVolume(t.Context(), "db", volume.Snapshot{Name: "one"})
				if got := strings.Join(b.j.after(begun), " "); got != c.want {
					t.Errorf("%q, want %q", got, c.want)
				}
				if len(c.says) == 0 && (err != nil || snap.Name != "one") {
					t.Errorf("snapshot %+v, %v", snap, err)
				}
				for _, text := range c.says {
					if err == nil || !strings.Contains(err.Error(), text) || len(err.Error()) > 2*maxTail {
						t.Errorf("error %v, want %q", err, text)
					}
				}
				if left := b.record(id).SnapshotOf; len(left) > 0 {
					t.Errorf("the record says that a snapshot of %q is being taken", left)
				}
			})
		})
	}
}

// A client that disconnects ends the snapshot, but not the command after it.
func TestClientLeavesSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		dbVolume(t, b)
		runWith(t, b, "db1", "db:/data")
		journalShell(b)
		ctx, disconnect := context.WithCancel(t.Context())
		b.node.store = snapshotStore{b.volumes, func(ctx context.Context, _ volume.Freeze) error {
			disconnect()
			<-ctx.Done()
			return ctx.Err()
		}}
		if _, err := b.node.SnapshotVolume(ctx, "db", volume.Snapshot{}); !errors.Is(err, context.Canceled) || cerrdefs.IsFailedPrecondition(err) {
			t.Errorf("snapshot: %v", err)
		}
		if b.j.at("after") < 0 {
			t.Errorf("the command after the snapshot did not run: %q", b.j.all())
		}
	})
}

// If the daemon is killed during a snapshot, the next one runs the command after it.
func TestInterruptedSnapshotIsFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		dbVolume(t, b)
		id := runWith(t, b, "db1", "db:/data")
		journalShell(b)
		killed := make(chan struct{})
		b.node.store = snapshotStore{b.volumes, func(context.Context, volume.Freeze) error {
			<-killed
			return nil
		}}
		old := b.node
		ended := make(chan error)
		go func() {
			_, err := old.SnapshotVolume(t.Context(), "db", volume.Snapshot{})
			ended <- err
		}()
		synctest.Wait()
		b.close()
		if b.j.at("after") >= 0 {
			t.Fatalf("the command after the snapshot has run: %q", b.j.all())
		}
		b.open()
		defer b.close()
		synctest.Wait()
		if b.j.at("after") < 0 || len(b.record(id).SnapshotOf) > 0 {
			t.Errorf("under the next daemon: %q, record %q", b.j.all(), b.record(id).SnapshotOf)
		}
		close(killed)
		if err := <-ended; !errors.Is(err, errDaemonStopping) {
			t.Errorf("under the earlier daemon: %v", err)
		}
	})
}

// Containers are paused for two volumes in turn, resumed afterwards, and not unhealthy, and no
// command runs meanwhile. A container that ends does not delay the snapshot.
func TestFreezeVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		bad := failingSwitch(b)
		dbVolume(t, b)
		id, _, err := b.node.Create(t.Context(), CreateRequest{Name: "db1", Config: &container.Config{
			Image: "app:1", Healthcheck: &container.HealthConfig{Test: []string{"CMD", "/probe"}, Interval: time.Second, Retries: 1},
		}, HostConfig: &container.HostConfig{Binds: []string{"db:/data", "wal:/wal"}}})
		if err == nil {
			err = b.node.Start(t.Context(), id)
		}
		if err != nil {
			t.Fatal(err)
		}
		journalShell(b)
		b.node.store = snapshotStore{b.volumes, func(context.Context, volume.Freeze) error { return nil }}
		time.Sleep(2 * time.Second)
		resume, err := b.node.freezer("db")(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		bad.Store(true)
		others := make(chan error, 2)
		go func() {
			again, err := b.node.freezer("wal")(t.Context())
			if err == nil {
				again()
			}
			others <- err
		}()
		go func() {
			_, err := b.node.SnapshotVolume(t.Context(), "db", volume.Snapshot{})
			others <- err
		}()
		time.Sleep(time.Minute)
		if s := mustGet(t, b, id); s.State != Paused || !s.Serving || !b.traffic.serving(id) || len(others) > 0 || b.j.at("before") >= 0 {
			t.Errorf("while it is frozen, the container is %v, serving %t: %q", s.State, s.Serving, b.j.all())
		}
		bad.Store(false)
		resume()
		for range cap(others) {
			if err := <-others; err != nil {
				t.Error(err)
			}
		}
		if s := mustGet(t, b, id); s.State != Running || s.Health == nil || s.Health.Failing.Count > 0 {
			t.Errorf("afterwards the container is %v, health %+v", s.State, s.Health)
		}
		if pauses := slices.DeleteFunc(b.j.all(), func(s string) bool { return s != "pause" && s != "resume" }); !slices.Equal(pauses, []string{"pause", "resume", "pause", "resume"}) {
			t.Errorf("%q", pauses)
		}

		c, _ := b.node.containerAPI.registry.byID(id)
		if err := c.acquire(t.Context()); err != nil { // as its clean-up does, which then waits for the volume
			t.Fatal(err)
		}
		go func() {
			_, err := b.node.freezer("db")(t.Context())
			others <- err
		}()
		synctest.Wait()
		b.rt.end(id, 0)
		if err := <-others; err != nil {
			t.Errorf("the container has ended: %v", err)
		}
		c.release()
	})
}

// Clones and exports of the present data need the same commands. An export runs the command after it
// as soon as there is a snapshot, because clients can be slow.
func TestCommandsAroundCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		dbVolume(t, b)
		id := runWith(t, b, "db1", "db:/data")
		if err := os.WriteFile(filepath.Join(mustGet(t, b, id).Mounts[0].Source, "file"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		journalShell(b)
		begun := len(b.j.all())
		if _, err := b.node.SnapshotVolume(t.Context(), "db", volume.Snapshot{Name: "one"}); err != nil {
			t.Fatal(err)
		}
		for _, snapshot := range []string{"one", ""} {
			if v, err := b.node.CloneVolume(t.Context(), "db", snapshot, volume.Spec{Name: "copy" + snapshot}); err != nil || v.Labels[volume.LabelBefore] != "before" {
				t.Errorf("clone of %q: %+v, %v", snapshot, v, err)
			}
			written := 0
			if err := b.node.ExportVolume(t.Context(), "db", snapshot, writerFunc(func(p []byte) (int, error) {
				if written == 0 {
					b.j.add("export")
				}
				written++
				return len(p), nil
			})); err != nil {
				t.Errorf("export of %q: %v", snapshot, err)
			}
		}
		got := slices.DeleteFunc(b.j.after(begun), func(s string) bool { return s != "before" && s != "after" && s != "export" })
		if want := strings.Fields("before after export before after before after export"); !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	})
}
