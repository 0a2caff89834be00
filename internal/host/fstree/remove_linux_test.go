// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"
)

// TestRemoveTreeStopsAtMounts covers case jail-3: whatever is mounted below a
// root is not ours to delete.
func TestRemoveTreeStopsAtMounts(t *testing.T) {
	needRoot(t)
	top := t.TempDir()
	data, dir := filepath.Join(top, "data"), filepath.Join(top, "dir")
	point := filepath.Join(dir, "a", "mount point")
	for _, d := range []string{data, point} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write(t, "precious", data, "file")
	write(t, "x", dir, "first")
	if err := unix.Mount(data, point, "", unix.MS_BIND, ""); err != nil { // the same device as dir
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Unmount(point, unix.MNT_DETACH) })

	err := Remove(dir)
	if !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), point) {
		t.Errorf("Remove: %v, want an error that names the mount", err)
	}
	if content(t, dir, "first") != "x" {
		t.Error("something was deleted before the mount was seen")
	}
	// The second check, without the list of mounts from the first.
	parent, err := os.Open(top)
	if err != nil {
		t.Fatal(err)
	}
	defer parent.Close()
	if err := removeAt(parent, "dir"); !errdefs.IsFailedPrecondition(err) {
		t.Errorf("removeAt: %v, want it refused", err)
	}
	if content(t, data, "file") != "precious" {
		t.Fatal("the delete crossed the mount")
	}
	if err := unix.Unmount(point, 0); err != nil {
		t.Fatal(err)
	}
	if err := Remove(dir); err != nil {
		t.Errorf("after the unmount: %v", err)
	}
	checkMissing(t, dir)
}

// TestOpenDirSameDevice covers the check used on systems without openat2.
func TestOpenDirSameDevice(t *testing.T) {
	needRoot(t)
	top := t.TempDir()
	point := filepath.Join(top, "tmpfs")
	if err := os.Mkdir(point, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", point, "tmpfs", 0, "size=64k"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Unmount(point, unix.MNT_DETACH) })
	parent, err := os.Open(top)
	if err != nil {
		t.Fatal(err)
	}
	defer parent.Close()
	if fd, err := openDirSameDevice(int(parent.Fd()), "tmpfs"); err != unix.EXDEV {
		unix.Close(fd)
		t.Errorf("entering another device: %v, want EXDEV", err)
	}
}

func TestRemoveTreeRefusesUnclearPaths(t *testing.T) {
	point := t.TempDir()
	t.Run("confined", func(t *testing.T) {
		confine(t, point) // a mistake would delete everything
		must(t, os.Mkdir("/bin", 0o755), os.MkdirAll("/tmp/x", 0o755), os.Chdir("/tmp/x"))
		write(t, "kept", "kept")
		for _, path := range []string{"", ".", "..", "kept", "./kept", "/", "/bin", "/tmp/../bin", "/tmp/x/"} {
			if err := Remove(path); !errdefs.IsInvalidArgument(err) {
				t.Errorf("Remove(%q): %v, want it refused", path, err)
			}
		}
		if content(t, "kept") != "kept" {
			t.Error("the working directory was touched")
		}
	})
}
