// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// Volumes keep their data when containers, tasks and the daemon end, and cannot be removed while
// they are in use.
func TestVolumes(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	// An empty volume gets the files of the image, and a missing directory of the host is created.
	missing := filepath.Join(d.Dir, "missing")
	if out := d.Docker("run", "--rm", "-v", "conf:/etc", "-v", missing+":/host", "app:1", "sh", "-c", "ls /etc && echo kept >/host/file"); !strings.Contains(out, "passwd") {
		t.Errorf("the volume was not filled from the image: %s", out)
	}
	if data, err := os.ReadFile(filepath.Join(missing, "file")); err != nil || string(data) != "kept\n" {
		t.Errorf("file on the host: %q, %v", data, err)
	}
	for _, c := range []struct{ mount, want string }{
		{"type=bind,source=/missing,target=/x", `invalid mount config for type "bind": bind source path does not exist: /missing`},
		{"type=volume,source=conf,target=/", "destination can't be '/'"},
		{"type=volume,source=../x,target=/x", "includes invalid characters for a local volume name"},
	} {
		d.Refused(c.want, "run", "--rm", "--mount", c.mount, "app:1", "true")
	}

	// A running container and a task use volumes while the daemon is killed.
	write := "echo $HOSTNAME >>/data/log; exec sleep 1000"
	d.Docker("run", "-d", "--name", "one", "-v", "/anonymous", "--mount", "type=volume,source=memory,target=/data,volume-opt=type=tmpfs,volume-opt=device=tmpfs,volume-opt=o=size=1m",
		"app:1", "sh", "-c", write)
	d.Docker("service", "create", "-q", "--name", "db", "--restart-delay", "0s", "--stop-signal", "KILL", "--mount", "type=volume,source=db-{{.Task.Slot}},target=/data", "app:1", "sh", "-c", write)
	d.Kill()
	d.Start()
	if out := d.Docker("run", "--rm", "--volumes-from", "one:ro", "app:1", "sh", "-c", "echo $(wc -l </data/log); touch /data/x 2>&1; ls -d /anonymous"); !strings.HasPrefix(out, "1\n") || !strings.Contains(out, "Read-only") {
		t.Errorf("volumes of another container: %s", out)
	}
	for _, name := range []string{"memory", "db-1"} {
		d.Refused("volume is in use - [", "volume", "rm", name)
	}
	d.Docker("kill", d.OnlyContainer("db").ID)
	log := filepath.Join(d.Docker("volume", "inspect", "--format", "{{.Mountpoint}}", "db-1"), "log")
	harness.Eventually(t, 30*time.Second, "the next task writes to the same volume", func() bool {
		data, err := os.ReadFile(log)
		return err == nil && strings.Count(string(data), "\n") == 2
	})
	d.Docker("service", "rm", "db")
	d.Docker("rm", "-f", "-v", "one")
	harness.Eventually(t, 30*time.Second, "the tasks are gone", func() bool {
		return d.Docker("volume", "ls", "-q", "-f", "dangling=true") == "conf\ndb-1\nmemory"
	})
	d.Docker("volume", "prune", "-f")
	d.Docker("volume", "rm", "memory")
	if left := d.Docker("volume", "ls", "-q"); left != "conf\ndb-1" {
		t.Errorf("left after a prune: %q", left)
	}

	// The daemon starts although records cannot be read, names them, and prunes nothing of theirs.
	id := d.Docker("create", "-v", "conf:/etc", "app:1", "true")
	d.Kill()
	records := []string{"volumes/db-1/volume.json", "executor/" + id + "/container.json", "images/index.json"}
	for _, name := range records {
		path := filepath.Join(d.State, name)
		if err := errors.Join(os.Remove(path), os.Symlink(path, path)); err != nil { // not even root can read that
			t.Fatal(err)
		}
	}
	d.Start()
	warnings := d.Docker("info", "--format", "{{.Warnings}}")
	for _, name := range records {
		if !strings.Contains(warnings, name) {
			t.Errorf("no warning about %s: %s", name, warnings)
		}
	}
	d.Docker("container", "prune", "-f")
	d.Docker("volume", "prune", "-af")
	if left := d.Docker("volume", "ls", "-q"); left != "conf\ndb-1" {
		t.Errorf("left after a prune with unreadable records: %q", left)
	}
	d.Docker("rm", id)
}

// The machine restarts without the file system that has the volumes: the task waits for its data, and other
// containers run.
func TestVolumesNotMounted(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("service", "create", "-q", "--name", "db", "--restart-delay", "1s", "--mount", "type=volume,source=data,target=/data",
		"app:1", "sh", "-c", "echo $HOSTNAME >>/data/log; exec sleep 1000")
	volumes, disk := filepath.Join(d.State, "volumes"), filepath.Join(d.State, "disk") // a rename cannot leave a dataset
	lines := func() int {
		data, _ := os.ReadFile(filepath.Join(volumes, "data", "_data", "log")) // no file has no lines
		return strings.Count(string(data), "\n")
	}
	harness.Eventually(t, 30*time.Second, "the task writes to its volume", func() bool { return lines() == 1 })
	pid := d.OnlyContainer("db").State.Pid
	d.Kill()
	if err := errors.Join(syscall.Kill(pid, syscall.SIGKILL), os.Rename(volumes, disk), os.Mkdir(volumes, 0o700)); err != nil {
		t.Fatal(err)
	}
	d.Start()
	const problem = "the volumes of this node are not in "
	harness.Eventually(t, 60*time.Second, "the service says that its volume is not mounted", func() bool {
		return strings.Contains(d.Docker("service", "ps", "--no-trunc", "--format", "{{.Error}}", "db"), problem)
	})
	d.Refused(problem, "volume", "ls")
	d.Refused(problem, "volume", "rm", "-f", "data")
	if out, code := d.Satl("volume", "ls"); code != 0 || !strings.Contains(out, problem) {
		t.Errorf("satl volume ls: %d, %s", code, out)
	}
	d.Docker("run", "--rm", "app:1", "true")
	if left, err := os.ReadDir(volumes); len(left) > 0 || err != nil {
		t.Errorf("written to the mount point: %v, %v", left, err)
	}
	d.Kill()
	if err := errors.Join(os.Remove(volumes), os.Rename(disk, volumes)); err != nil {
		t.Fatal(err)
	}
	d.Start()
	harness.Eventually(t, 60*time.Second, "the next task writes to the same volume", func() bool { return lines() == 2 })
	d.Docker("service", "rm", "db")
}
