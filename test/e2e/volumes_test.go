// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Volumes keep their data when containers, tasks and the daemon end, and cannot be removed while
// they are in use.
func TestVolumes(t *testing.T) {
	t.Parallel()
	d := loaded(t)
	// An empty volume gets the files of the image, and a missing directory of the host is created.
	missing := filepath.Join(d.dir, "missing")
	if out := d.docker("run", "--rm", "-v", "conf:/etc", "-v", missing+":/host", "app:1", "sh", "-c", "ls /etc && echo kept >/host/file"); !strings.Contains(out, "passwd") {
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
		d.refused(c.want, "run", "--rm", "--mount", c.mount, "app:1", "true")
	}

	// A running container and a task use volumes while the daemon is killed.
	write := "echo $HOSTNAME >>/data/log; exec sleep 1000"
	d.docker("run", "-d", "--name", "one", "-v", "/anonymous", "--mount", "type=volume,source=memory,target=/data,volume-opt=type=tmpfs,volume-opt=device=tmpfs,volume-opt=o=size=1m",
		"app:1", "sh", "-c", write)
	d.docker("service", "create", "-q", "--name", "db", "--restart-delay", "0s", "--stop-signal", "KILL", "--mount", "type=volume,source=db-{{.Task.Slot}},target=/data", "app:1", "sh", "-c", write)
	d.kill()
	d.start()
	if out := d.docker("run", "--rm", "--volumes-from", "one:ro", "app:1", "sh", "-c", "wc -l </data/log; touch /data/x 2>&1; ls -d /anonymous"); !strings.HasPrefix(out, "1\n") || !strings.Contains(out, "Read-only") {
		t.Errorf("volumes of another container: %s", out)
	}
	for _, name := range []string{"memory", "db-1"} {
		d.refused("volume is in use - [", "volume", "rm", name)
	}
	d.docker("kill", d.onlyContainer("db").ID)
	log := filepath.Join(d.docker("volume", "inspect", "--format", "{{.Mountpoint}}", "db-1"), "log")
	eventually(t, 30*time.Second, "the next task writes to the same volume", func() bool {
		data, err := os.ReadFile(log)
		return err == nil && strings.Count(string(data), "\n") == 2
	})
	d.docker("service", "rm", "db")
	d.docker("rm", "-f", "-v", "one")
	eventually(t, 30*time.Second, "the tasks are gone", func() bool {
		return d.docker("volume", "ls", "-q", "-f", "dangling=true") == "conf\ndb-1\nmemory"
	})
	d.docker("volume", "prune", "-f")
	d.docker("volume", "rm", "memory")
	if left := d.docker("volume", "ls", "-q"); left != "conf\ndb-1" {
		t.Errorf("left after a prune: %q", left)
	}

	// The daemon starts although records cannot be read, names them, and prunes nothing of theirs.
	id := d.docker("create", "-v", "conf:/etc", "app:1", "true")
	d.kill()
	records := []string{"volumes/db-1/volume.json", "executor/" + id + "/container.json", "images/index.json"}
	for _, name := range records {
		path := filepath.Join(d.state, name)
		if err := errors.Join(os.Remove(path), os.Symlink(path, path)); err != nil { // not even root can read that
			t.Fatal(err)
		}
	}
	d.start()
	warnings := d.docker("info", "--format", "{{.Warnings}}")
	for _, name := range records {
		if !strings.Contains(warnings, name) {
			t.Errorf("no warning about %s: %s", name, warnings)
		}
	}
	d.docker("container", "prune", "-f")
	d.docker("volume", "prune", "-af")
	if left := d.docker("volume", "ls", "-q"); left != "conf\ndb-1" {
		t.Errorf("left after a prune with unreadable records: %q", left)
	}
	d.docker("rm", id)
}

// The machine restarts without the file system that has the volumes: the task waits for its data, and other
// containers run.
func TestVolumesNotMounted(t *testing.T) {
	t.Parallel()
	d := loaded(t)
	d.docker("service", "create", "-q", "--name", "db", "--restart-delay", "1s", "--mount", "type=volume,source=data,target=/data",
		"app:1", "sh", "-c", "echo $HOSTNAME >>/data/log; exec sleep 1000")
	volumes, disk := filepath.Join(d.state, "volumes"), filepath.Join(d.dir, "disk")
	lines := func() int {
		data, _ := os.ReadFile(filepath.Join(volumes, "data", "_data", "log")) // no file has no lines
		return strings.Count(string(data), "\n")
	}
	eventually(t, 30*time.Second, "the task writes to its volume", func() bool { return lines() == 1 })
	pid := d.onlyContainer("db").State.Pid
	d.kill()
	if err := errors.Join(syscall.Kill(pid, syscall.SIGKILL), os.Rename(volumes, disk), os.Mkdir(volumes, 0o700)); err != nil {
		t.Fatal(err)
	}
	d.start()
	const problem = "the volumes of this node are not in "
	eventually(t, 60*time.Second, "the service says that its volume is not mounted", func() bool {
		return strings.Contains(d.docker("service", "ps", "--no-trunc", "--format", "{{.Error}}", "db"), problem)
	})
	d.refused(problem, "volume", "ls")
	d.refused(problem, "volume", "rm", "-f", "data")
	if out, code := d.satl("volume", "ls"); code != 0 || !strings.Contains(out, problem) {
		t.Errorf("satl volume ls: %d, %s", code, out)
	}
	d.docker("run", "--rm", "app:1", "true")
	if left, err := os.ReadDir(volumes); len(left) > 0 || err != nil {
		t.Errorf("written to the mount point: %v, %v", left, err)
	}
	d.kill()
	if err := errors.Join(os.Remove(volumes), os.Rename(disk, volumes)); err != nil {
		t.Fatal(err)
	}
	d.start()
	eventually(t, 60*time.Second, "the next task writes to the same volume", func() bool { return lines() == 2 })
	d.docker("service", "rm", "db")
}
