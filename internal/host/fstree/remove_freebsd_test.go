// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package fstree

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"satld/internal/host/mounttable"

	"golang.org/x/sys/unix"
)

func sh(t testing.TB, argv ...string) string {
	t.Helper()
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", strings.Join(argv, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// mountOn mounts something for the duration of a test.
func mountOn(t testing.TB, point string, argv ...string) {
	t.Helper()
	if err := os.MkdirAll(point, 0o755); err != nil {
		t.Fatal(err)
	}
	sh(t, append(append([]string{"mount"}, argv...), point)...)
	t.Cleanup(func() { _ = unix.Unmount(point, unix.MNT_FORCE) })
}

// realDir returns a temporary directory by its real path, as it appears in
// mount tables.
func realDir(t testing.TB) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestHostRemoveStopsAtMounts covers case jail-3 with nullfs and devfs.
func TestHostRemoveStopsAtMounts(t *testing.T) {
	needRoot(t)
	top := realDir(t)
	data, dir := filepath.Join(top, "data"), filepath.Join(top, "dir")
	if err := errors.Join(os.Mkdir(data, 0o755), os.Mkdir(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	write(t, "precious", data, "file")
	write(t, "x", dir, "first")
	point := filepath.Join(dir, "a", "data")
	mountOn(t, point, "-t", "nullfs", data)
	mountOn(t, filepath.Join(dir, "dev"), "-t", "devfs", "devfs")
	if err := Remove(dir); !isBusy(err) || !strings.Contains(err.Error(), point) || !strings.Contains(err.Error(), "/dev") {
		t.Errorf("Remove: %v, want it refused with both mounts", err)
	}
	if content(t, dir, "first") != "x" {
		t.Error("something was deleted before the mounts were seen")
	}
	parent, err := os.Open(top)
	if err != nil {
		t.Fatal(err)
	}
	defer parent.Close()
	if err := removeAt(parent, "dir"); !isBusy(err) {
		t.Errorf("removeAt: %v, want it refused", err)
	}
	if content(t, data, "file") != "precious" {
		t.Fatal("the delete crossed the mount")
	}
	for _, m := range []string{point, filepath.Join(dir, "dev")} {
		if err := unix.Unmount(m, 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := Remove(dir); err != nil {
		t.Errorf("after the unmounts: %v", err)
	}
	checkMissing(t, dir)
}

func isBusy(err error) bool { return errors.As(err, new(*mounttable.BusyError)) }
