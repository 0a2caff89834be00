// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/test/e2e/internal/harness"
)

// Containers that mount the API socket reach every later daemon through it, with the access that
// the socket gives and no more.
func TestMountedSocketSurvivesRestarts(t *testing.T) {
	harness.Parallel(t)
	const target = "/var/run/docker.sock"
	d := harness.Loaded(t, "--socket-group", "4242")
	link := filepath.Join(d.Dir, "docker.sock")
	if err := os.Symlink(d.Sock, link); err != nil {
		t.Fatal(err)
	}
	d.Docker("run", "-d", "--name", "plain", "--restart", "always", "-v", d.Sock+":"+target, "app:1")
	d.Docker("run", "-d", "--name", "hardened", "--read-only", "--tmpfs", "/var/run", "-v", link+":"+target+":ro", "app:1")
	d.Docker("service", "create", "-q", "-d", "--name", "task", "--user", "1000:4242", "--mount", "type=bind,src="+link+",dst="+target, "app:1", "/app", "-addr", ":8080")
	task := d.AwaitTask(30*time.Second, "task", "running", func(t harness.Task) bool { return !harness.NotRunning(t) }).Status.ContainerStatus.ContainerID
	ping := []string{"/app", "-socket", target, "-probe", "http://satl/_ping"}
	remounts := harness.OnLinux(t, "each daemon mounts its socket into the containers again")
	check := func(when string) {
		t.Helper()
		for _, name := range []string{"plain", "hardened", task} {
			if out, stderr, err := d.Try(append([]string{"exec", name}, ping...)...); err != nil {
				t.Errorf("%s, %s does not reach the API: %v: %s%s", when, name, err, out, stderr)
			}
			if !remounts {
				continue
			}
			if n := strings.Count(d.Docker("exec", name, "cat", "/proc/self/mountinfo"), target); n != 1 {
				t.Errorf("%s, %s has %d mounts of the socket", when, name, n)
			}
		}
		if out, _, _ := d.Try(append([]string{"exec", "--user", "1000:1000", "plain"}, ping...)...); !strings.Contains(out, "permission denied") {
			t.Errorf("%s, a user outside the socket's group gets %q", when, out)
		}
		d.Refused("Read-only file system", "exec", "hardened", "chmod", "666", target)
	}
	check("at first")

	d.Term()
	if _, err := d.Get("/_ping"); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("a client of a stopped daemon gets %v", err)
	}
	d.Start()
	check("after a restart")

	plain, _ := d.FindContainer("plain")
	hardened, _ := d.FindContainer("hardened")
	d.Kill()
	if _, err := d.Get("/_ping"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a client of a killed daemon gets %v", err)
	}
	if remounts {
		// This is what a daemon leaves if it is killed while it replaces the mount.
		if out, err := exec.Command("nsenter", "--mount", "--target", strconv.Itoa(hardened.State.Pid), "/bin/umount", target).CombinedOutput(); err != nil {
			t.Fatalf("unmount the socket: %v: %s", err, out)
		}
	}
	d.Start()
	check("after kill -9")

	// The restart policy starts this container while the daemon is still starting.
	d.Term()
	if err := syscall.Kill(plain.State.Pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	d.Start()
	d.AwaitContainer(30*time.Second, "plain", "running again", func(c container.InspectResponse) bool {
		hasNewProcess := c.State.Pid != 0 && c.State.Pid != plain.State.Pid // it has none until its exit is read
		return c.State.Running && !c.State.Restarting && hasNewProcess
	})
	check("after a start with the daemon")
}
