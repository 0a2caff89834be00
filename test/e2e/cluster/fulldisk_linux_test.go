// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: mounts small disks with Linux's mount(2) and loop devices.

package cluster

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
	"satld/test/e2e/internal/harness"
)

// While the state directory is full, changes are refused; reads still work at
// once, and tasks keep running and are probed. Changes work again when there is
// space.
func TestFullDisk(t *testing.T) {
	harness.Parallel(t)
	harness.RequireTools(t)
	disk := memoryDisk(t)
	d := harness.Loaded(t, "--state-dir", filepath.Join(disk, "state"))
	d.CreateChecked("web")
	harness.Eventually(t, 30*time.Second, "the task runs", func() bool { return len(d.Running("web")) == 1 })
	here := d.OnlyContainer("web")
	free := fillDisk(t, disk)
	harness.Eventually(t, 30*time.Second, "changes are refused", func() bool {
		status, _ := d.Call("POST", "/services/create", harness.ServiceSpec("more", nil, harness.Label("pad", strings.Repeat("x", 8192))))
		return status == 503
	})
	checkReadOnly(d, "web")
	awaitNextProbe(d, here)
	free()
	harness.Eventually(t, 30*time.Second, "changes are accepted", func() bool {
		_, _, err := d.Try("service", "scale", "-d", "web=2")
		return err == nil
	})
	harness.Eventually(t, 30*time.Second, "two tasks run", func() bool { return len(d.Running("web")) == 2 })
	checkLargeBuilds(t, d, disk)
}

// checkLargeBuilds checks that a step and a context that fill the disk give their space back.
func checkLargeBuilds(t *testing.T, d *harness.Daemon, disk string) {
	b := buildclient.Build{Socket: d.Sock, Dir: t.TempDir(), Name: "large:1"}
	large := filepath.Join(b.Dir, "large")
	if err := errors.Join(os.WriteFile(large, nil, 0o600), os.Truncate(large, 200<<20)); err != nil {
		t.Fatal(err)
	}
	for step, want := range map[string]string{"RUN cat /dev/zero > /large": "exit code: 1", "COPY large /": "no space left"} {
		harness.WriteFile(t, filepath.Join(b.Dir, "Dockerfile"), "FROM app:1\n"+step)
		if _, err := b.Run(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("%s: %v", step, err)
		}
		harness.Eventually(t, 10*time.Second, "there is space again after "+step, func() bool {
			var fs unix.Statfs_t
			return unix.Statfs(disk, &fs) == nil && fs.Bavail > fs.Blocks/2
		})
	}
}

// fillDisk writes a file until the disk is full, which can be repeated. free deletes it.
func fillDisk(t *testing.T, disk string) (free func()) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(disk, "ballast"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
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

// memoryDisk mounts a tmpfs of 128 MiB.
func memoryDisk(t *testing.T) string {
	t.Helper()
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=128m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(disk, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return disk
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
	harness.Parallel(t)
	harness.RequireTools(t)
	disk := btrfsDisk(t)
	s := harness.NewSite(t, 1)
	manager, worker := s.Nodes[0], s.AddNode("--state-dir", filepath.Join(disk, "state"))
	s.Join(1, "worker")
	there := "node.id==" + harness.Node(t, worker)
	create := func(name string) {
		manager.Docker("service", "create", "-d", "--no-resolve-image", "--name", name, "--constraint", there, "--restart-delay", "1s", "--stop-grace-period", "1s",
			"--mount", "type=volume,source="+name+",target=/data", "app:1", "sleep", "1000")
	}
	create("db")
	create("old")
	runs := func(name string) func() bool { return func() bool { return len(manager.Running(name)) == 1 } }
	harness.Eventually(t, 30*time.Second, "the tasks run", func() bool { return runs("db")() && runs("old")() })
	manager.MustCall("POST", "/satl/v1/volumes/db/snapshots", satl.SnapshotVolume{Name: "one"}, nil)
	before := worker.OnlyContainer("db")
	free := fillDisk(t, disk)

	create("late")
	harness.Eventually(t, 30*time.Second, "the new task fails with the reason", func() bool {
		return strings.Contains(manager.Docker("service", "ps", "--no-trunc", "--format", "{{.Error}}", "late"), "no space left on device")
	})
	out, stderr, err := manager.Client(filepath.Join(harness.Bin, "satl"), nil, "volume", "rollback", "db", "one")
	if err == nil || !strings.Contains(stderr, "no space left on device") {
		t.Errorf("rollback on a full disk: %v %s%s", err, out, stderr)
	}
	if now := worker.OnlyContainer("db"); now.ID != before.ID || !now.State.Running {
		t.Errorf("the refused rollback has stopped container %s", before.ID)
	}
	worker.Kill()
	worker.Start()
	harness.Eventually(t, 30*time.Second, "the next daemon has taken over the task", func() bool {
		return worker.OnlyContainer("db").State.Pid == before.State.Pid && runs("db")()
	})
	manager.Docker("service", "rm", "old")
	harness.Eventually(t, 30*time.Second, "the volume of a removed service can be removed", func() bool {
		_, _, err := worker.Try("volume", "rm", "old")
		return err == nil
	})
	if err := syscall.Kill(before.State.Pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, 30*time.Second, "the end of a task is reported", func() bool {
		return strings.Contains(manager.Docker("service", "ps", "--no-trunc", "--format", "{{.Error}}", "db"), "137")
	})

	free()
	harness.Eventually(t, 60*time.Second, "all tasks run", func() bool { return runs("db")() && runs("late")() })
	manager.Docker("service", "rm", "db", "late")
}
