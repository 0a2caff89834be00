// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"bufio"
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"satld/test/testutil"
)

// A daemon that is killed at any moment leaves volumes that exist or do not, and never a part of
// the files that a volume is filled with.
func TestKilled(t *testing.T) {
	dir, source := t.TempDir(), t.TempDir()
	for _, name := range []string{"a", "b", "c"} {
		write(t, strings.Repeat(name, 10_000), source, name)
	}
	other := create(t, open(t, dir), Spec{Name: "other"}, "")
	write(t, "kept", other.Path, "file")
	for range 30 {
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), childVar+"="+dir, sourceVar+"="+source)
		cmd.Stderr = os.Stderr
		out, err := cmd.StdoutPipe()
		try(t, err, cmd.Start())
		if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		time.Sleep(rand.N(5 * time.Millisecond))
		try(t, cmd.Process.Kill())
		if err := cmd.Wait(); !strings.Contains(err.Error(), "killed") {
			t.Fatal(err)
		}
		s := open(t, dir)
		var listed []string
		for _, v := range s.List() {
			listed = append(listed, v.Name)
			if v.Name == "other" {
				continue
			}
			if v.Labels["a"] != "1" {
				t.Errorf("volume %s has labels %v", v.Name, v.Labels)
			}
			_, err := s.Mount(t.Context(), v.Name, "c1") // finishes a complete copy
			try(t, err, s.Fill(t.Context(), v.Name, "", func() (string, error) { return source, nil }))
			if got := names(t, v.Path); !slices.Equal(got, []string{"a", "b", "c"}) || len(content(v.Path, "c")) != 10_000 {
				t.Errorf("volume %s has %q", v.Name, got)
			}
		}
		if on := names(t, s.Dir()); !slices.Equal(on, listed) {
			t.Errorf("volumes %q, but the directory has %q", listed, on)
		}
		if content(other.Path, "file") != "kept" {
			t.Fatal("another volume lost its data")
		}
	}
}

func requireRoot(t testing.TB) {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("SKIPPED: mounting requires root")
	}
}

// memoryDisk mounts a file system of some size that is not on a disk.
func memoryDisk(t testing.TB, size string) string {
	t.Helper()
	requireRoot(t)
	dir := t.TempDir()
	try(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size="+size))
	t.Cleanup(func() { try(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

// A full disk prevents that volumes are created or filled, but not that they are removed.
func TestFullDisk(t *testing.T) {
	disk, source := memoryDisk(t, "1m"), t.TempDir()
	write(t, "small", source, "a")
	write(t, strings.Repeat("x", 2<<20), source, "large")
	s := open(t, disk)
	v := create(t, s, Spec{Name: "data"}, "")
	err := s.Fill(t.Context(), "data", "", func() (string, error) { return source, nil })
	if !errors.Is(err, unix.ENOSPC) || !strings.Contains(err.Error(), "fill volume data from the image") {
		t.Errorf("fill: %v", err)
	}
	if left := names(t, v.Path); len(left) > 0 {
		t.Errorf("left after a failed fill: %q", left)
	}
	if err := os.WriteFile(filepath.Join(v.Path, "ballast"), make([]byte, 2<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	if _, _, err := s.Create(t.Context(), Spec{Name: "more"}, ""); !errors.Is(err, unix.ENOSPC) || !strings.HasPrefix(err.Error(), "create more: ") {
		t.Errorf("create: %v", err)
	}
	if left := names(t, s.Dir()); !slices.Equal(left, []string{"data"}) {
		t.Errorf("left after a failed creation: %q", left)
	}
	try(t, s.Remove(t.Context(), "data"))
	create(t, s, Spec{Name: "more"}, "")
}

// A volume of a device is mounted while containers run with it, and its removal deletes nothing
// there.
func TestDevice(t *testing.T) {
	requireRoot(t)
	dir, device := t.TempDir(), t.TempDir()
	write(t, "kept", device, "file")
	s := open(t, dir)
	v := create(t, s, Spec{Name: "data", Options: map[string]string{"type": "none", "device": device, "o": "bind"}}, "c1")
	for _, user := range []string{"c1", "c2"} {
		if path, err := s.Mount(t.Context(), "data", user); err != nil || content(path, "file") != "kept" {
			t.Fatalf("mount: %v, %v", path, err)
		}
	}
	s = open(t, dir) // the next daemon finds the mount
	try(t, s.Hold("data", "c1", true), s.Hold("data", "c2", true))
	for user, want := range map[string]bool{"c1": true, "c3": false} {
		if was, err := s.Unmount(t.Context(), "data", user); err != nil || was != want || content(v.Path, "file") != "kept" {
			t.Errorf("unmount for %s: %v, %v; data %s", user, was, err, content(v.Path, "file"))
		}
	}
	if _, err := s.Unmount(t.Context(), "data", "c2"); err != nil || len(names(t, v.Path)) > 0 {
		t.Errorf("still mounted after the last container, %v", err)
	}
	s.Release("data", "c1")
	s.Release("data", "c2")
	try(t, s.Remove(t.Context(), "data"))
	if content(device, "file") != "kept" {
		t.Error("the removal of a volume deleted the data of its device")
	}
}

// What an administrator mounts in a volume is not deleted with it.
func TestMountInVolume(t *testing.T) {
	requireRoot(t)
	s := open(t, t.TempDir())
	v := create(t, s, Spec{Name: "data"}, "")
	other := t.TempDir()
	write(t, "kept", other, "file")
	write(t, "own", v.Path, "file")
	inside := filepath.Join(v.Path, "inside")
	try(t, os.Mkdir(inside, 0o700), unix.Mount(other, inside, "", unix.MS_BIND, ""))
	defer unix.Unmount(inside, unix.MNT_DETACH)
	if err := s.Remove(t.Context(), "data"); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), inside) {
		t.Errorf("remove: %v", err)
	}
	if content(other, "file") != "kept" || content(v.Path, "file") != "own" {
		t.Error("a refused removal deleted data")
	}
	if _, err := s.Mount(t.Context(), "data", "c1"); err != nil {
		t.Errorf("mount after a refused removal: %v", err)
	}
}

// A subpath stays within its volume, even if a link in it is replaced.
func TestSubpath(t *testing.T) {
	requireRoot(t)
	s := open(t, t.TempDir())
	v := create(t, s, Spec{Name: "data"}, "")
	outside := t.TempDir()
	try(t, os.Mkdir(filepath.Join(v.Path, "sub"), 0o755), os.Symlink(outside, filepath.Join(v.Path, "out")), os.Symlink("sub", filepath.Join(v.Path, "in")))
	write(t, "inside", v.Path, "sub", "file")
	write(t, "outside", outside, "file")
	for subpath, want := range map[string]string{"sub": "inside", "in": "inside"} {
		path, release, err := s.Subpath("data", subpath)
		if err != nil {
			t.Fatal(err)
		}
		if got := content(path, "file"); got != want {
			t.Errorf("%s: %q", subpath, got)
		}
		try(t, release())
	}
	for _, subpath := range []string{"out", "none", "../data"} {
		if path, _, err := s.Subpath("data", subpath); err == nil {
			t.Errorf("%s leads to %s", subpath, path)
		}
	}
	if _, _, err := s.Subpath("data", "sub"); err != nil { // and the daemon is killed
		t.Fatal(err)
	}
	s = open(t, filepath.Dir(s.Dir()))
	if left := names(t, s.Dir()); !slices.Equal(left, []string{"data"}) {
		t.Errorf("left behind: %q", left)
	}
}

// A container that has the volume while it is filled, and replaces a directory of the copy by a link to
// the host's files, does not change their modes.
func TestFillRace(t *testing.T) {
	requireRoot(t)
	source, host, data := t.TempDir(), t.TempDir(), t.TempDir()
	try(t, os.Mkdir(filepath.Join(source, "sub"), 0o755))
	write(t, "image", source, "sub", "file")
	write(t, "host", host, "file")
	try(t, os.Chmod(filepath.Join(source, "sub", "file"), 0o777), os.Chmod(filepath.Join(host, "file"), 0o600))
	link, end, ended := filepath.Join(t.TempDir(), "link"), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for {
			select {
			case <-end:
				return
			default:
				_ = unix.Renameat2(unix.AT_FDCWD, filepath.Join(data, partialName, "sub"), unix.AT_FDCWD, link, unix.RENAME_EXCHANGE)
			}
		}
	}()
	for range 300 {
		try(t, os.Symlink(host, link))
		_ = fill(t.Context(), data, source, properties{uid: -1, gid: -1}) // may fail: the container destroys its own data
		try(t, os.Rename(link, link+".old"), os.RemoveAll(link+".old"))   // from here on, nothing is replaced
		if st, err := os.Stat(filepath.Join(host, "file")); err != nil || st.Mode() != 0o600 || content(host, "file") != "host" {
			t.Errorf("filling a volume changed a file of the host: %v, %v", st.Mode(), err)
			break
		}
		for _, name := range names(t, data) {
			try(t, os.RemoveAll(filepath.Join(data, name)))
		}
	}
	close(end)
	<-ended
}

// A full disk prevents snapshots and rollbacks, which change nothing then. Snapshots can be removed.
func TestSnapshotOnFullDisk(t *testing.T) {
	s := open(t, memoryDisk(t, "1m"))
	v := create(t, s, Spec{Name: "db"}, "")
	ballast := filepath.Join(s.Dir(), "..", "ballast")
	write(t, strings.Repeat("x", 300<<10), v.Path, "file")
	snapshot(t, s, "db", "first")
	write(t, strings.Repeat("y", 300<<10), v.Path, "file")
	check := func(name string, err error) {
		t.Helper()
		if !errors.Is(err, unix.ENOSPC) {
			t.Errorf("%s: %v", name, err)
		}
		if got := names(t, s.path("db")); !slices.Equal(got, []string{dataName, directorySnapshots, recordName}) {
			t.Errorf("%s: left behind: %q", name, got)
		}
		if got := snapshotNames(t, s, "db"); !slices.Equal(got, []string{"first"}) || content(v.Path, "file")[:1] != "y" {
			t.Errorf("%s: snapshots %q, data %.1s", name, got, content(v.Path, "file"))
		}
	}
	write(t, strings.Repeat("z", 200<<10), ballast)
	_, err := s.Snapshot(t.Context(), "db", Snapshot{Name: "second"}, nil)
	check("snapshot", err)
	if !strings.Contains(err.Error(), "take a snapshot of volume db: a copy of the data takes 300KiB, but only ") {
		t.Errorf("snapshot: %v", err)
	}
	check("rollback", s.Rollback(t.Context(), "db", "first", false))
	_, err = s.Clone(t.Context(), "db", "first", Spec{Name: "copy"}, nil)
	check("clone", err)
	_, err = s.Import(t.Context(), Spec{Name: "copy"}, bytes.NewReader(make([]byte, 1024)))
	try(t, err, s.Remove(t.Context(), "copy"))
	if err := os.WriteFile(ballast, make([]byte, 1<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	try(t, s.RemoveSnapshot(t.Context(), "db", "first"))
	if left := names(t, s.Dir()); !slices.Equal(left, []string{"db"}) {
		t.Errorf("left behind: %q", left)
	}
}

// A removal that fails at its first step is not finished by the next daemon.
func TestRemovalNotBegun(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	v := create(t, s, Spec{Name: "data"}, "")
	write(t, "kept", v.Path, "file")
	var files unix.Rlimit
	try(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &files), unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Max: files.Max}))
	err := s.Remove(t.Context(), "data")
	try(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &files))
	if !errors.Is(err, unix.EMFILE) {
		t.Fatalf("removal without a free file descriptor: %v", err)
	}
	open(t, dir)
	if got := content(v.Path, "file"); got != "kept" {
		t.Errorf("after a restart the volume has %q", got)
	}
}
