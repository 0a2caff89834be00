// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
)

func inState(state container.ContainerState) func(container.InspectResponse) bool {
	return func(c container.InspectResponse) bool { return c.State.Status == state }
}

// Containers of `docker run` follow their restart policies and have health, also over restarts of the
// daemon (case clients-10).
func TestContainersRestartAndHaveHealth(t *testing.T) {
	t.Parallel()
	d := loaded(t)
	const count = `echo $(date +%s) >> /runs; echo run $(wc -l < /runs); exit 3`
	t.Run("on-failure", func(t *testing.T) {
		d := d.forTest(t)
		d.docker("run", "-d", "--name", "twice", "--restart", "on-failure:1", "app:1", "sh", "-c", count)
		d.awaitContainer(30*time.Second, "twice", "not restarted again", inState("exited"))
		if logs := d.docker("logs", "twice"); logs != "run 1\nrun 2" {
			t.Errorf("the log of two runs is %q", logs)
		}
		if out, _, err := d.try("start", "-a", "twice"); err == nil || !strings.HasPrefix(out, "run 3") {
			t.Errorf("start -a printed %q, want only the output of its run; %v", out, err)
		}
	})
	t.Run("clients end restarts", func(t *testing.T) {
		d := d.forTest(t)
		d.docker("run", "-d", "--name", "loop", "--restart", "always", "app:1", "false")
		d.awaitContainer(60*time.Second, "loop", "in a longer wait", func(c container.InspectResponse) bool { return c.RestartCount > 2 && c.State.Restarting })
		if ps := d.docker("ps", "--filter", "name=loop", "--format", "{{.Status}}"); !strings.HasPrefix(ps, "Restarting (1) ") && !strings.HasPrefix(ps, "Up") {
			t.Errorf("its status is %q", ps)
		}
		d.docker("stop", "loop")
		if c, _ := d.findContainer("loop"); c.State.Status != "exited" {
			t.Errorf("after a stop it is %s", c.State.Status)
		}
		d.docker("rm", "loop")
	})
	t.Run("stop command", func(t *testing.T) { testStopCommand(t, d.forTest(t)) })
	t.Run("health", func(t *testing.T) {
		d := d.forTest(t)
		port := d.port(3)
		d.docker("run", "-d", "--name", "sick", "-p", fmt.Sprintf("%d:80", port), "--health-cmd", "echo bad; exit 1", "--health-interval", "200ms", "--health-retries", "2", "app:1")
		c := d.awaitHealth(30*time.Second, "sick", "unhealthy")
		if last := c.State.Health.Log[0]; last.Output != "bad\n" || last.ExitCode != 1 {
			t.Errorf("result %+v", last)
		}
		if _, err := fetch(fmt.Sprintf("http://127.0.0.1:%d/", port)); err != nil {
			t.Errorf("the unhealthy container gets no traffic: %v", err)
		}
		if ps := d.docker("ps", "--filter", "health=unhealthy", "--format", "{{.Names}}"); ps != "sick" {
			t.Errorf("ps shows %q as unhealthy", ps)
		}
	})
	t.Run("restart of the daemon", func(t *testing.T) { // the last one, because only the outer test may restart it
		d.docker("run", "-d", "--name", "stays", "--restart", "always", "app:1")
		d.docker("run", "-d", "--name", "stopped", "--restart", "unless-stopped", "app:1")
		d.docker("run", "-d", "--name", "ends", "--restart", "on-failure", "app:1")
		d.docker("stop", "-t", "0", "stays", "stopped")
		before, _ := d.findContainer("ends")
		d.kill()
		if err := syscall.Kill(before.State.Pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		d.start()
		d.awaitContainer(30*time.Second, "stays", "running", inState("running"))
		d.awaitContainer(30*time.Second, "ends", "restarted", func(c container.InspectResponse) bool { return c.RestartCount == 1 && c.State.Status == "running" })
		if c, _ := d.findContainer("stopped"); c.State.Status != "exited" {
			t.Errorf("a stopped container with unless-stopped is %s", c.State.Status)
		}
	})
}
