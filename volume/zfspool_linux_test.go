// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"satld/test/fakefreebsd"
	"satld/test/fakefreebsd/world"

	"satld/test/testutil"
)

// newPool returns a root dataset on a simulated FreeBSD host, and a state directory.
func newPool(t *testing.T) (root, dir string) {
	t.Helper()
	_, root, dir = simulatedPool(t)
	return root, dir
}

func simulatedPool(t *testing.T) (host *fakefreebsd.Fake, root, dir string) {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("SKIPPED: mounting requires root")
	}
	host = fakefreebsd.Install(t)
	host.Use(t)
	host.Pool("zroot")
	tool(t, "zfs", "create", "-o", "mountpoint=none", "zroot/satl")
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return host, "zroot/satl", dir
}

// TestZFSUnavailable checks that a volume whose dataset is missing cannot be used, with errors that
// say what to do, while others can.
func TestZFSUnavailable(t *testing.T) {
	host, root, dir := simulatedPool(t)
	s := openAgain(t, dir, root)
	for _, name := range []string{"data", "other", "covered"} {
		create(t, s, Spec{Name: name}, "")
	}
	refused := func(what, want string, err error) {
		t.Helper()
		if !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", what, err, want)
		}
	}
	mount := func(name string) error {
		checked := s.Check(t.Context(), name)
		_, err := s.Mount(t.Context(), name, "container")
		if err == nil {
			_, err = s.Unmount(t.Context(), name, "container")
			s.Release(name, "container")
		}
		if (checked == nil) != (err == nil) || err != nil && !strings.HasSuffix(err.Error(), checked.Error()) {
			t.Errorf("the check of volume %s returns %v, its mount %v", name, checked, err)
		}
		return err
	}
	tool(t, "zfs", "destroy", "zroot/satl/volumes/data")
	refused("a destroyed dataset", "zroot/satl/volumes/data does not exist: restore it from a backup, or remove the volume", mount("data"))
	try(t, os.MkdirAll(s.data("data"), 0o755))
	write(t, "restored", s.data("data"), "file")
	refused("a directory instead of a dataset", "zroot/satl/volumes/data does not exist", mount("data"))

	// At boot, another file system may be mounted on top.
	point := s.path("covered")
	try(t, unix.Mount("tmpfs", point, "tmpfs", 0, ""), os.Mkdir(s.data("covered"), 0o755))
	refused("a covered dataset", "is not visible at "+s.data("covered"), mount("covered"))
	try(t, unix.Unmount(point, 0), mount("covered"), mount("other"))

	held, err := os.Open(s.data("other"))
	if err != nil {
		t.Fatal(err)
	}
	refused("removal of a volume that a process uses", "zroot/satl/volumes/other is in use", s.Remove(t.Context(), "other"))
	try(t, held.Close(), mount("other"))

	var all []*world.Dataset
	tool(t, "zfs", "unmount", "zroot/satl/volumes/other")
	host.Change(func(w *world.World) { all, w.Datasets = w.Datasets, nil })
	s = openAgain(t, dir, root)
	refused("a missing pool", "zpool import zroot", mount("other"))
	refused("removal without the pool", "zpool import zroot", s.Remove(t.Context(), "other"))
	if _, _, err := s.Create(t.Context(), Spec{Name: "new"}, ""); err == nil || !strings.Contains(err.Error(), "zpool import zroot") {
		t.Errorf("creation without the pool: %v", err)
	}
	host.Change(func(w *world.World) { w.Datasets = all })
	try(t, mount("other"))

	s, err = Open(Config{StateDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	refused("without zfs_root", "set zfs_root", mount("other"))
	s = openAgain(t, dir, root)
	refused("removal of a directory instead of a dataset", "move or delete them", s.Remove(t.Context(), "data"))
	try(t, os.Remove(filepath.Join(s.data("data"), "file")))
	try(t, s.Remove(t.Context(), "data"), s.Remove(t.Context(), "other"), s.Remove(t.Context(), "covered"))
}
