// SPDX-License-Identifier: BSD-2-Clause

package layers

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/containerd/v2/core/snapshots/testsuite"
	"github.com/containerd/errdefs"
	"github.com/moby/buildkit/snapshot"

	"satld/image"
	"satld/internal/host/mounttable"
	"satld/test/testutil"
)

// open opens an image store and its snapshots.
func open(t testing.TB, state string) (*image.Store, *Snapshotter) {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("SKIPPED: needs root (mounts)")
	}
	images, err := image.Open(image.Config{StateDir: state})
	if err != nil {
		t.Fatal(err)
	}
	dir, err := images.BuildRoots().Begin()
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(t.Context(), dir, "c", images.BuildRoots(), slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	return images, s
}

func TestConformance(t *testing.T) {
	if !testutil.Privileged() { // the suite cannot skip in open
		t.Skip("SKIPPED: needs root (mounts)")
	}
	t.Setenv("TMPDIR", testutil.MemDir(t)) // each unmount of an overlay would wait for the whole disk
	// The name makes the suite expect that renaming a directory of a lower layer fails.
	testsuite.SnapshotterSuite(t, "overlayfs", func(_ context.Context, state string) (snapshots.Snapshotter, func() error, error) {
		images, s := open(t, state)
		mounted, release := snapshot.NewContainerdSnapshotter(s.Counted(snapshot.FromContainerdSnapshotter("satld", s, nil)))
		return mounted, func() error {
			if err := release(); err != nil {
				return err
			}
			if left, err := mounttable.MountedBelow(state); err != nil || len(left) > 0 {
				t.Errorf("still mounted: %v, %v", left, err)
			}
			if err := s.Close(); err != nil {
				return err
			}
			return images.Close()
		}, nil
	})
}

// run prepares a snapshot, writes a file there, and commits it.
func run(t *testing.T, s snapshot.Snapshotter, name, parent string) {
	t.Helper()
	ctx := t.Context()
	if err := s.Prepare(ctx, "new "+name, parent); err != nil {
		t.Fatal(err)
	}
	at, err := s.Mounts(ctx, "new "+name)
	if err != nil {
		t.Fatal(err)
	}
	mounts, release, err := at.Mount()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(mounts[0].Source, name), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := release(); err != nil {
		t.Fatal(err)
	}
	if err := s.Commit(ctx, name, "new "+name); err != nil {
		t.Fatal(err)
	}
}

func TestRestart(t *testing.T) {
	state := t.TempDir()
	images, s := open(t, state)
	kit := s.Counted(snapshot.FromContainerdSnapshotter("satld", s, nil))
	run(t, kit, "a", "")
	run(t, kit, "b", "a")
	before, err := Stack(t.Context(), kit, "b")
	if err != nil || len(before) != 2 {
		t.Fatalf("layers %v, %v", before, err)
	}
	if err := images.BuildRoots().Create("build-c-99", before); err != nil { // as after a crash in Remove
		t.Fatal(err)
	}
	if err := AddStack(t.Context(), kit, "base", before[:1]); err != nil {
		t.Fatal(err)
	}
	closeBoth := func() {
		t.Helper()
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if err := images.Close(); err != nil {
			t.Fatal(err)
		}
	}
	closeBoth()
	images, s = open(t, state)
	if after, err := Stack(t.Context(), snapshot.FromContainerdSnapshotter("satld", s, nil), "b"); err != nil || len(after) != 2 || after[1] != before[1] {
		t.Errorf("layers after a restart %v, %v; before %v", after, err, before)
	}
	if _, err := images.BuildRoots().Layers("build-c-99"); !errdefs.IsNotFound(err) {
		t.Errorf("root without a snapshot is still there: %v", err)
	}
	closeBoth()

	// Files of a snapshot are missing.
	if err := os.RemoveAll(filepath.Join(state, "builds", "build-c-1")); err != nil {
		t.Fatal(err)
	}
	images, err = image.Open(image.Config{StateDir: state})
	if err != nil {
		t.Fatal(err)
	}
	defer images.Close()
	if _, err := Open(t.Context(), filepath.Join(state, "builds", "solver"), "c", images.BuildRoots(), slog.Default()); !errdefs.IsDataLoss(err) {
		t.Errorf("opening with missing files: %v", err)
	}
}
