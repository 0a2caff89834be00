// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"satld/test/testutil"
)

// smallDisk mounts a file system of a few MiB for the test.
func smallDisk(t *testing.T) string {
	if !testutil.Privileged() {
		t.Skip("needs root to mount a small file system")
	}
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=4m"); err != nil {
		t.Skipf("cannot mount a tmpfs: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return dir
}

// fillUp writes a file until there is no room left and returns its path.
func fillUp(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(dir, "ballast")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for size := 64 << 10; size > 0; {
		if _, err := f.Write(make([]byte, size)); err != nil {
			size /= 2
		}
	}
	return path
}

// TestFullDisk checks that a write that fails on a full disk says why, and so
// do the next ones. No acknowledged write is lost, and the node leads again
// once there is space.
func TestFullDisk(t *testing.T) {
	disk := smallDisk(t)
	dir := filepath.Join(disk, "raft")
	m := solo(t, Config{Dir: dir, SnapshotInterval: 20 * time.Millisecond, SnapshotThreshold: 16})
	fill(t, m, 20)
	ballast := fillUp(t, disk)

	acked := 20
	var err error
	for i := range 500 {
		if err = m.create(fmt.Sprintf("full%05d", i), strings.Repeat("x", 2000)+fmt.Sprint(i)); err != nil {
			break
		}
		acked++
	}
	if err == nil {
		t.Fatal("the disk never became full")
	}
	t.Logf("after %d writes: %v", acked, err)
	if !errors.As(err, new(*WriteError)) || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("the write that filled the disk: unexpected error %v", err)
	}
	eventually(t, 5*time.Second, "the node says what keeps it from leading", func() bool { return m.StorageError() != nil })
	if err := m.create("next", "next"); !errors.Is(err, ErrStorage) || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("the next write: unexpected error %v", err)
	}
	if n := len(names(m.Store())); n != acked {
		t.Errorf("%d services can be read, %d were acknowledged", n, acked)
	}

	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	begin := time.Now()
	// Leads alone does not prove it: the node also leads for a moment between
	// two failed attempts to write.
	eventually(t, 5*time.Second, "the node leads again", func() bool { return m.Leads() && m.StorageError() == nil })
	t.Logf("leading %v after space was freed", time.Since(begin))
	if err := m.create("after", "after"); err != nil {
		t.Fatal(err)
	}
	m.stop()
	m = solo(t, Config{Dir: dir})
	got := names(m.Store())
	if got["after"] != "after" || len(got) < acked+1 || len(got) > acked+2 {
		t.Errorf("%d services after a restart, %d were acknowledged", len(got), acked+1)
	}
}

// TestStopOnFullDisk checks that a node that waits for space can be stopped.
func TestStopOnFullDisk(t *testing.T) {
	disk := smallDisk(t)
	m := solo(t, Config{Dir: filepath.Join(disk, "raft")})
	ballast := fillUp(t, disk)
	for i := 0; m.StorageError() == nil && i < 2000; i++ {
		m.create(fmt.Sprintf("full%05d", i), strings.Repeat("x", 2000)+fmt.Sprint(i))
	}
	if m.StorageError() == nil {
		t.Fatal("the disk never became full")
	}
	begin := time.Now()
	m.stop()
	if d := time.Since(begin); d > testutil.Scaled(time.Second) {
		t.Errorf("stopping took %v", d)
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	m = solo(t, Config{Dir: m.cfg.Dir})
	if err := m.create("after", "after"); err != nil {
		t.Error(err)
	}
}
