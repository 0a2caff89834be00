// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"satld/api/satl"
	"satld/test/buildclient"
)

// While the state directory is full, changes are refused; reads still work at
// once, and tasks keep running and are probed. Changes work again when there is
// space.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	requireTools(t)
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=128m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(disk, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	d := loaded(t, "--state-dir", filepath.Join(disk, "state"))
	d.createChecked("web")
	eventually(t, 30*time.Second, "the task runs", func() bool { return len(d.running("web")) == 1 })
	here := d.onlyContainer("web")
	free := fillDisk(t, disk)
	eventually(t, 30*time.Second, "changes are refused", func() bool {
		status, _ := d.call("POST", "/services/create", serviceSpec("more", nil, label("pad", strings.Repeat("x", 8192))))
		return status == 503
	})
	d.checkReadOnly("web")
	d.awaitNextProbe(here)
	free()
	eventually(t, 30*time.Second, "changes are accepted", func() bool {
		_, _, err := d.try("service", "scale", "-d", "web=2")
		return err == nil
	})
	eventually(t, 30*time.Second, "two tasks run", func() bool { return len(d.running("web")) == 2 })
	checkLargeBuilds(t, d, disk)
}

// checkLargeBuilds checks that a step and a context that fill the disk give their space back.
func checkLargeBuilds(t *testing.T, d *daemon, disk string) {
	b := buildclient.Build{Socket: d.sock, Dir: t.TempDir(), Name: "large:1"}
	large := filepath.Join(b.Dir, "large")
	if err := errors.Join(os.WriteFile(large, nil, 0o600), os.Truncate(large, 200<<20)); err != nil {
		t.Fatal(err)
	}
	for step, want := range map[string]string{"RUN cat /dev/zero > /large": "exit code: 1", "COPY large /": "no space left"} {
		writeFile(t, filepath.Join(b.Dir, "Dockerfile"), "FROM app:1\n"+step)
		if _, err := b.Run(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("%s: %v", step, err)
		}
		eventually(t, 10*time.Second, "there is space again after "+step, func() bool {
			var fs unix.Statfs_t
			return unix.Statfs(disk, &fs) == nil && fs.Bavail > fs.Blocks/2
		})
	}
}

// fillDisk writes a file until the disk is full. free deletes it.
func fillDisk(t *testing.T, disk string) (free func()) {
	t.Helper()
	f, err := os.Create(filepath.Join(disk, "ballast"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for size := 1 << 20; size > 0; {
		if _, err := f.Write(make([]byte, size)); err != nil {
			size /= 2
		}
	}
	return func() {
		t.Helper()
		if err := os.Remove(f.Name()); err != nil {
			t.Fatal(err)
		}
	}
}

// btrfsDisk mounts a small btrfs, which never overwrites data in place: on a full disk, even a file
// that keeps its size cannot change.
func btrfsDisk(t *testing.T) string {
	t.Helper()
	if _, err := exec.LookPath("mkfs.btrfs"); err != nil {
		t.Skipf("SKIPPED: %v (scripts/debian-setup installs it)", err)
	}
	image, dir := filepath.Join(t.TempDir(), "disk"), t.TempDir()
	if err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, 300<<20)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mkfs.btrfs", "--quiet", image).CombinedOutput(); err != nil {
		t.Fatalf("mkfs.btrfs: %v: %s", err, out)
	}
	if out, err := exec.Command("mount", "-o", "loop", image, dir).CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: this kernel cannot mount btrfs: %v: %s", err, out)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// On a worker whose disk is full, tasks fail with that reason and start when there is space. A
// rollback is refused before it stops anything, and containers end and release their volumes.
func TestFullDiskOfWorker(t *testing.T) {
	t.Parallel()
	requireTools(t)
	disk := btrfsDisk(t)
	s := newSite(t, 1)
	manager, worker := s.nodes[0], s.addNode("--state-dir", filepath.Join(disk, "state"))
	s.join(1, "worker")
	there := "node.id==" + node(t, worker)
	create := func(name string) {
		manager.docker("service", "create", "-d", "--no-resolve-image", "--name", name, "--constraint", there, "--restart-delay", "1s", "--stop-grace-period", "1s",
			"--mount", "type=volume,source="+name+",target=/data", "app:1", "sleep", "1000")
	}
	create("db")
	create("old")
	runs := func(name string) func() bool { return func() bool { return len(manager.running(name)) == 1 } }
	eventually(t, 30*time.Second, "the tasks run", func() bool { return runs("db")() && runs("old")() })
	manager.mustCall("POST", "/satl/v1/volumes/db/snapshots", satl.SnapshotVolume{Name: "one"}, nil)
	before := worker.onlyContainer("db")
	free := fillDisk(t, disk)

	create("late")
	eventually(t, 30*time.Second, "the new task fails with the reason", func() bool {
		return strings.Contains(manager.docker("service", "ps", "--no-trunc", "--format", "{{.Error}}", "late"), "no space left on device")
	})
	out, stderr, err := manager.client(filepath.Join(bin, "satl"), nil, "volume", "rollback", "db", "one")
	if err == nil || !strings.Contains(stderr, "no space left on device") {
		t.Errorf("rollback on a full disk: %v %s%s", err, out, stderr)
	}
	if now := worker.onlyContainer("db"); now.ID != before.ID || !now.State.Running {
		t.Errorf("the refused rollback has stopped container %s", before.ID)
	}
	worker.kill()
	worker.start()
	eventually(t, 30*time.Second, "the next daemon has taken over the task", func() bool {
		return worker.onlyContainer("db").State.Pid == before.State.Pid && runs("db")()
	})
	manager.docker("service", "rm", "old")
	eventually(t, 30*time.Second, "the volume of a removed service can be removed", func() bool {
		_, _, err := worker.try("volume", "rm", "old")
		return err == nil
	})
	if err := syscall.Kill(before.State.Pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	eventually(t, 30*time.Second, "the end of a task is reported", func() bool {
		return strings.Contains(manager.docker("service", "ps", "--no-trunc", "--format", "{{.Error}}", "db"), "137")
	})

	free()
	eventually(t, 60*time.Second, "all tasks run", func() bool { return runs("db")() && runs("late")() })
	manager.docker("service", "rm", "db", "late")
}
