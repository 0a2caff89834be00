// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package fstree

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"satld/test/testutil"
)

// On FreeBSD every kind of file has flags, and single files can be mount points.
func TestHostFlagsOfSpecialFiles(t *testing.T) {
	needRoot(t)
	top := t.TempDir()
	in := func(name string) string { return filepath.Join(top, name) }
	if err := errors.Join(os.Mkdir(in("tree"), 0o755), os.Symlink(in("host"), in("tree/link")), unix.Mkfifo(in("tree/fifo"), 0o600)); err != nil {
		t.Fatal(err)
	}
	write(t, "host", in("host"))
	write(t, "", in("tree/point"))
	socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(top) // the full path may be too long for a socket
	if err := errors.Join(unix.Bind(socket, &unix.SockaddrUnix{Name: "tree/socket"}), unix.Close(socket)); err != nil {
		t.Fatal(err)
	}
	testutil.SetFileFlag(t, "schg", in("host"), in("tree/link"), in("tree/fifo"), in("tree/socket"))
	if out, err := exec.Command("mount", "-t", "nullfs", in("host"), in("tree/point")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	tree, err := os.Open(in("tree"))
	if err != nil {
		t.Fatal(err)
	}
	defer tree.Close()
	if err := ClearFlags(in("tree/point")); err != nil {
		t.Error(err)
	}
	if err := removeEntry(tree, "point", overrideFlags); !isBusy(err) {
		t.Errorf("deleting a mounted file: %v", err)
	}
	if err := errors.Join(unix.Unmount(in("tree/point"), 0), Remove(in("tree"))); err != nil {
		t.Fatal(err)
	}
	checkMissing(t, in("tree"))
	checkProtected(t, in("host"))
}
