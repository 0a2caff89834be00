// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// The files of containers: docker cp, diff, export and commit, in all states of a
// container, and with its mounts.
func TestContainerFiles(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	dir := t.TempDir()
	for name, text := range map[string]string{"file": "from the host\n", "shared": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o640); err != nil {
			t.Fatal(err)
		}
	}
	volume := filepath.Join(dir, "volume")
	if err := os.Mkdir(volume, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name string
		run  func(t *testing.T, d *harness.Daemon, dir string)
	}{{"copy", copyInEachState}, {"mounts", copyToMounts}, {"volume", copyToVolume}, {"chroot", copyFromChroot}, {"commit", diffAndCommit}, {"export", exportRoot}} {
		t.Run(test.name, func(t *testing.T) { test.run(t, d.ForTest(t), dir) })
	}
}

func copyInEachState(t *testing.T, d *harness.Daemon, dir string) {
	d.Docker("create", "--name", "states", "app:1", "sleep", "600")
	defer d.Docker("rm", "-f", "states")
	check := func(state string) {
		t.Helper()
		d.Docker("cp", filepath.Join(dir, "file"), "states:/tmp/"+state)
		out := filepath.Join(t.TempDir(), "out")
		d.Docker("cp", "states:/tmp/"+state, out)
		if got, err := os.ReadFile(out); string(got) != "from the host\n" {
			t.Errorf("%s: copied back %q, %v", state, got, err)
		}
		if got := d.Docker("inspect", "-f", "{{.State.Status}}", "states"); got != state {
			t.Errorf("the container is %s, want %s", got, state)
		}
	}
	check("created")
	d.Docker("start", "states")
	check("running")
	if got := d.Docker("exec", "states", "cat", "/tmp/created", "/tmp/running"); got != "from the host\nfrom the host" {
		t.Errorf("the container sees %q", got)
	}
	// A mount point is not replaced, which would unmount it in the container.
	d.Refused(syscall.EBUSY.Error(), "cp", filepath.Join(dir, "file"), "states:/etc/hosts")
	if got := d.Docker("exec", "states", "cat", "/etc/hosts"); !strings.Contains(got, "localhost") {
		t.Errorf("/etc/hosts has %q", got)
	}
	d.Docker("pause", "states")
	check("paused")
	d.Docker("unpause", "states")
	d.Docker("stop", "-t", "0", "states")
	check("exited")
	d.Refused("Could not find the file /nope in container states", "cp", "states:/nope", dir)
	if _, err := d.Get("/containers/states/archive"); err == nil {
		t.Error("a request without a path succeeds")
	}
}

func copyToMounts(t *testing.T, d *harness.Daemon, dir string) {
	bind := filepath.Join(dir, "volume")
	d.Docker("create", "--name", "mounts", "--read-only", "-v", bind+":/data/v", "-v", bind+":/data/ro:ro", "--tmpfs", "/scratch", "app:1", "sleep", "600")
	defer d.Docker("rm", "-f", "mounts")
	file := filepath.Join(dir, "file")
	for _, name := range []string{"created", "running"} {
		d.Docker("cp", file, "mounts:/data/v/"+name)
		if _, err := os.Stat(filepath.Join(bind, name)); err != nil {
			t.Error(err)
		}
		d.Refused("mounted volume is marked read-only", "cp", file, "mounts:/data/ro/")
		d.Refused("container rootfs is marked read-only", "cp", file, "mounts:/tmp/")
		if out, _, err := d.Try("cp", "mounts:/data/ro/"+name, "-"); err != nil || !strings.Contains(out, "from the host") {
			t.Errorf("reading from a mount: %v", err)
		}
		d.Docker("start", "mounts")
	}
	d.Docker("cp", file, "mounts:/scratch/")
	if got := d.Docker("exec", "mounts", "cat", "/scratch/file"); got != "from the host" {
		t.Errorf("on the tmpfs: %q", got)
	}
}

// A container that never ran is often used to fill a volume.
func copyToVolume(t *testing.T, d *harness.Daemon, dir string) {
	d.Docker("create", "--name", "filler", "-v", "filled:/data", "app:1")
	d.Docker("cp", filepath.Join(dir, "file"), "filler:/data/")
	d.Docker("rm", "filler")
	defer d.Docker("volume", "rm", "filled")
	if got := d.Docker("run", "--rm", "-v", "filled:/x", "app:1", "cat", "/x/file"); got != "from the host" {
		t.Errorf("the volume has %q", got)
	}
}

// The main process may have changed its root directory.
func copyFromChroot(t *testing.T, d *harness.Daemon, _ string) {
	harness.LinuxOnly(t, "needs a static busybox and /proc")
	d.Docker("run", "-d", "--name", "jailed", "app:1", "sh", "-c", "mkdir -p /var/jail/bin; cp /bin/busybox /var/jail/bin/; exec chroot /var/jail /bin/busybox sleep 600")
	defer d.Docker("rm", "-f", "jailed")
	harness.Eventually(t, 20*time.Second, "the process has changed its root", func() bool {
		out, _, err := d.Try("exec", "jailed", "sh", "-c", "readlink /proc/1/root")
		return err == nil && strings.TrimSpace(out) == "/var/jail"
	})
	out, _, err := d.Try("cp", "jailed:/etc/passwd", "-")
	if err != nil || !strings.Contains(out, "root:x:0:0") {
		t.Errorf("got %q, %v", out, err)
	}
}

func diffAndCommit(t *testing.T, d *harness.Daemon, _ string) {
	d.Docker("run", "-d", "--name", "work", "-e", "A=1", "app:1", "sh", "-c", "echo new > /new; rm /etc/group; chmod 700 /root; touch /tmp/ready; sleep 600")
	defer d.Docker("rm", "-f", "work")
	harness.Eventually(t, 20*time.Second, "the files are written", func() bool {
		_, _, err := d.Try("exec", "work", "cat", "/tmp/ready")
		return err == nil
	})
	if got, want := d.Docker("diff", "work"), "C /etc\nD /etc/group\nA /new\nC /root\nC /tmp\nA /tmp/ready"; got != want {
		t.Errorf("changes:\n%s\nwant\n%s", got, want)
	}
	d.Docker("commit", "-a", "me", "-m", "why", "-c", `CMD ["cat", "/new"]`, "-c", "ENV B=$A", "-c", "HEALTHCHECK NONE", "work", "made:2")
	defer d.Docker("rmi", "made:2")
	if got := d.Docker("inspect", "-f", "{{.State.Status}}", "work"); got != "running" {
		t.Errorf("after the commit the container is %s", got)
	}
	if got := d.Docker("run", "--rm", "made:2"); got != "new" {
		t.Errorf("the image prints %q", got)
	}
	if got := d.Docker("run", "--rm", "made:2", "sh", "-c", "stat -c %a /root; ls /etc/group 2>&1; echo $A"); !strings.HasPrefix(got, "700\n") ||
		!strings.Contains(got, "No such file") || !strings.HasSuffix(got, "\n1") {
		t.Errorf("the image has %q", got)
	}
	image := d.Inspect("image", "made:2")
	if image["Author"] != "me" || image["Comment"] != "why" || image["Parent"] != d.Inspect("image", "app:1")["Id"] {
		t.Errorf("image %v", image)
	}
}

func exportRoot(t *testing.T, d *harness.Daemon, dir string) {
	d.Docker("create", "--name", "whole", "-v", filepath.Join(dir, "volume")+":/data", "app:1")
	defer d.Docker("rm", "-f", "whole")
	d.Docker("cp", filepath.Join(dir, "file"), "whole:/data/mounted")
	out, _, err := d.Try("export", "whole")
	if err != nil || !strings.Contains(out, "etc/passwd") || strings.Contains(out, "data/mounted") {
		t.Errorf("export has %d bytes, %v: mounted file included: %v", len(out), err, strings.Contains(out, "data/mounted"))
	}
	if _, _, err := d.Client("docker", []byte(out), "import", "-", "copied:1"); err != nil {
		t.Fatal(err)
	}
	defer d.Docker("rmi", "copied:1")
	if got := d.Docker("run", "--rm", "copied:1", "head", "-n", "1", "/etc/passwd"); !strings.HasPrefix(got, "root:") {
		t.Errorf("the imported root has %q", got)
	}
}
