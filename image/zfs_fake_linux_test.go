// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/host/mounttable"
	"satld/test/fakefreebsd"
)

// TestZFSOnFakeHost uses the tools of a simulated host. The dataset is found by
// the mount at the state directory, and a root is busy as long as it is in use.
func TestZFSOnFakeHost(t *testing.T) {
	needRoot(t)
	host := fakefreebsd.Install(t)
	host.Use(t)
	host.Pool("zroot")
	state, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := command.Run(t.Context(), command.New("zfs", "create", "-o", "mountpoint="+state, "zroot/satl")); err != nil {
		t.Fatal(err)
	}
	s := open(t, Config{StateDir: state, tools: command.Run})
	if kind := s.containers.maker.kind(); kind != "zfs" {
		t.Fatalf("roots are of kind %s", kind)
	}
	img := load(t, s, twoLayers(t))
	root := mount(t, s, img.ID, "c")
	checkRoot(t, root)
	write(t, string(make([]byte, 10000)), root, "new")
	if n, err := s.Usage(t.Context(), "c"); err != nil || n < 10000 {
		t.Errorf("usage %d %v", n, err)
	}
	table, err := bsdsys.Host.Mounts(t.Context())
	if err != nil || !slices.Contains(table, mounttable.Mount{From: "zroot/satl/containers/c", On: root, Type: "zfs"}) {
		t.Errorf("mounts %v %v, want the root's", table, err)
	}
	held, err := os.Open(filepath.Join(root, "new"))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	if err := s.Release(t.Context(), "c"); !isBusy(err) || !strings.Contains(err.Error(), "busy") {
		t.Errorf("release of a held root: %v, want it busy", err)
	}
	checkRoot(t, root)
	held.Close()
	if err := s.Unmount(t.Context(), "c"); err != nil {
		t.Fatal(err)
	}
	if got := len(content(t, mount(t, s, img.ID, "c"), "new")); got != 10000 {
		t.Errorf("new has %d bytes after a new mount", got)
	}
	if err := s.Release(t.Context(), "c"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Remove(t.Context(), "web:1", false); err != nil {
		t.Fatal(err)
	}
	if left := host.Datasets(); !slices.Equal(left, []string{"zroot", "zroot/satl", "zroot/satl/layers", "zroot/satl/containers"}) {
		t.Errorf("datasets left: %q", left)
	}
	checkTidy(t, s)
}

// Holds of a backup tool keep no image from running again, whether its layers were pruned or left incomplete.
func TestZFSHeldLayers(t *testing.T) {
	needRoot(t)
	host := fakefreebsd.Install(t)
	host.Use(t)
	host.Pool("zroot")
	zfs := func(args ...string) {
		t.Helper()
		if _, err := host.Run("zfs", args...); err != nil {
			t.Fatal(err)
		}
	}
	zfs("create", "zroot/satl")
	s := open(t, Config{ZFSRoot: "zroot/satl", tools: command.Run})
	archive := twoLayers(t)
	run := func() {
		t.Helper()
		checkRoot(t, mount(t, s, load(t, s, archive).ID, "c"))
		if err := s.Release(t.Context(), "c"); err != nil {
			t.Fatal(err)
		}
	}
	prune := func() {
		t.Helper()
		if _, _, err := s.Remove(t.Context(), "web:1", false); err != nil {
			t.Fatal(err)
		}
	}
	run()
	final := host.Datasets()[len(host.Datasets())-1]
	held := strings.TrimSuffix(final, finalSnapshot) + "backup"
	zfs("snapshot", held)
	zfs("hold", "zrepl", held)
	prune()
	run()
	zfs("destroy", final)
	run()
	for _, name := range host.Datasets() {
		if strings.HasSuffix(name, "@backup") {
			zfs("release", "zrepl", name)
		}
	}
	prune()
	if left := host.Datasets(); !slices.Equal(left, []string{"zroot", "zroot/satl", "zroot/satl/layers", "zroot/satl/containers"}) {
		t.Errorf("datasets left: %q", left)
	}
}
