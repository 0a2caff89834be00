// SPDX-License-Identifier: BSD-2-Clause

package atomicfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// mount mounts a file system for the duration of the test.
func mount(t *testing.T, source, dir, kind, options string) {
	t.Helper()
	if err := unix.Mount(source, dir, kind, 0, options); err != nil {
		t.Skipf("SKIPPED: cannot mount %s: %v", kind, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
}

func needRoot(t *testing.T) {
	t.Helper()
	if exec.CommandContext(t.Context(), "unshare", "--mount", "true").Run() != nil { // testutil imports this package
		t.Skip("SKIPPED: needs root to mount file systems")
	}
}

// onSmallDisk runs test for each way to write, with a path on a disk of 256 KiB.
func onSmallDisk(t *testing.T, test func(t *testing.T, path string, write func(string, []byte, fs.FileMode) error)) {
	t.Helper()
	needRoot(t)
	for name, write := range ways {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			mount(t, "tmpfs", dir, "tmpfs", "size=256k")
			test(t, filepath.Join(dir, "f"), write)
		})
	}
}

// On a full disk the old content stays, and the space that the attempt used is free again.
func TestFullDisk(t *testing.T) {
	onSmallDisk(t, func(t *testing.T, path string, write func(string, []byte, fs.FileMode) error) {
		old := strings.Repeat("old", 20<<10)
		put(t, path, old, 0o600)
		for range 3 {
			if err := write(path, bytes.Repeat([]byte("new"), 80<<10), 0o600); !errors.Is(err, unix.ENOSPC) {
				t.Fatalf("error %v", err)
			}
			if read(t, path) != old {
				t.Fatal("the old content is lost")
			}
			holds(t, filepath.Dir(path), "f")
		}
		if err := write(path, bytes.Repeat([]byte("fit"), 20<<10), 0o600); err != nil {
			t.Errorf("a file that fits: %v", err)
		}
	})
}

// Reserved space allows a write on a full disk.
func TestReserve(t *testing.T) {
	onSmallDisk(t, func(t *testing.T, path string, write func(string, []byte, fs.FileMode) error) {
		if err := Reserve(path, 100); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path+".filler", make([]byte, 256<<10), 0o600); !errors.Is(err, unix.ENOSPC) {
			t.Fatalf("the disk is not full: %v", err)
		}
		if err := write(path, []byte("new"), 0o600); err != nil || read(t, path) != "new" {
			t.Errorf("error %v", err)
		}
		holds(t, filepath.Dir(path), "f", "f.filler")
	})
}

// On btrfs, too, which normally writes changed data to another place.
func TestReserveBtrfs(t *testing.T) {
	needRoot(t)
	disk, dir := filepath.Join(t.TempDir(), "disk"), t.TempDir()
	put(t, disk, "", 0o600)
	if err := os.Truncate(disk, 128<<20); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mkfs.btrfs", "--quiet", disk).CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: mkfs.btrfs: %v %s", err, out)
	}
	if out, err := exec.Command("mount", "-o", "loop", disk, dir).CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: mount: %v %s", err, out)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	for name := range ways {
		if err := Reserve(filepath.Join(dir, name), 100); err != nil {
			t.Fatal(err)
		}
	}
	unix.Sync()
	filler, err := os.Create(filepath.Join(dir, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	defer filler.Close()
	for size := 1 << 20; size > 0; {
		if _, err := filler.Write(make([]byte, size)); err != nil {
			size /= 2
		}
	}
	if err := Write(filepath.Join(dir, "other"), []byte("new"), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	for name, write := range ways {
		path := filepath.Join(dir, name)
		if err := write(path, []byte("new"), 0o600); err != nil || read(t, path) != "new" {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestReadOnlyDirectory(t *testing.T) {
	onSmallDisk(t, func(t *testing.T, path string, write func(string, []byte, fs.FileMode) error) {
		put(t, path, "old", 0o600)
		if err := unix.Mount("", filepath.Dir(path), "", unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
			t.Fatal(err)
		}
		if err := write(path, []byte("new"), 0o600); !errors.Is(err, unix.EROFS) {
			t.Errorf("error %v", err)
		}
		if got := read(t, path); got != "old" {
			t.Errorf("it holds %q", got)
		}
		holds(t, filepath.Dir(path), "f")
	})
}

// A directory that this user may read but not write.
func TestForbiddenDirectory(t *testing.T) {
	if os.Getuid() == 0 {
		t.Skip("root may write everywhere: see TestReadOnlyDirectory")
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "f")
	put(t, path, "old", 0o600)
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	defer os.Chmod(dir, 0o700)
	if err := Write(path, []byte("new"), 0o600); !errors.Is(err, fs.ErrPermission) || read(t, path) != "old" {
		t.Errorf("error %v, content %q", err, read(t, path))
	}
	holds(t, dir, "f")
}

// shutDown cuts a file system off from its disk at once, which loses all data that is not
// written yet: ext4's EXT4_IOC_SHUTDOWN with NOLOGFLUSH, made for such tests.
func shutDown(t *testing.T, dir string) {
	t.Helper()
	const (
		shutdown   = 0x8004587d // _IOR('X', 125, __u32)
		noLogFlush = 2
	)
	d, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := unix.IoctlSetPointerInt(int(d.Fd()), shutdown, noLogFlush); err != nil {
		t.Skipf("SKIPPED: this kernel cannot shut ext4 down: %v", err)
	}
}

// The power fails the moment a call returns. A file that was written durably has its new
// content, even under a new name. Others have the old or the new one on ext4.
func TestPowerCut(t *testing.T) {
	needRoot(t)
	disk, dir := filepath.Join(t.TempDir(), "disk"), t.TempDir()
	put(t, disk, "", 0o600)
	if err := os.Truncate(disk, 16<<20); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mkfs.ext4", "-q", "-F", disk).CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: mkfs.ext4: %v %s", err, out)
	}
	mounted := func(do func()) {
		// mount(8) sets up and releases the loop device.
		if out, err := exec.Command("mount", "-o", "loop", disk, dir).CombinedOutput(); err != nil {
			t.Skipf("SKIPPED: mount: %v %s", err, out)
		}
		defer func() {
			if err := unix.Unmount(dir, 0); err != nil {
				t.Errorf("unmount %s: %v", dir, err)
			}
		}()
		do()
	}
	file := func(name string) string { return filepath.Join(dir, name) }
	old, fresh := strings.Repeat("old", 5000), strings.Repeat("new", 5000)
	mounted(func() {
		for _, name := range []string{"durable", "not"} {
			if err := WriteDurably(file(name), []byte(old), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	})
	mounted(func() {
		if err := WriteDurably(file("durable"), []byte(fresh), 0o640); err != nil {
			t.Fatal(err)
		}
		if err := WriteDurably(file("made"), []byte(fresh), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Write(file("not"), []byte(fresh), 0o600); err != nil {
			t.Fatal(err)
		}
		shutDown(t, dir)
	})
	mounted(func() {
		if read(t, file("durable")) != fresh || read(t, file("made")) != fresh {
			t.Error("a durably written file is lost")
		}
		if st, err := os.Stat(file("durable")); err != nil || st.Mode() != 0o640 {
			t.Errorf("its mode: %v, %v", st, err)
		}
		if got := read(t, file("not")); got != old && got != fresh {
			t.Errorf("the other file has %d bytes, neither old nor new", len(got))
		} else {
			t.Logf("the file that was not written durably is lost: %v", got == old)
		}
	})
}
