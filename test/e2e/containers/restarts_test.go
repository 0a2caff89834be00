// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/test/e2e/internal/harness"
)

func inState(state container.ContainerState) func(container.InspectResponse) bool {
	return func(c container.InspectResponse) bool { return c.State.Status == state }
}

// Containers of `docker run` follow their restart policies and have health, also over restarts of the
// daemon (case clients-10).
func TestContainersRestartAndHaveHealth(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	const count = `echo $(date +%s) >> /runs; echo run $(wc -l < /runs); exit 3`
	t.Run("on-failure", func(t *testing.T) {
		d := d.ForTest(t)
		d.Docker("run", "-d", "--name", "twice", "--restart", "on-failure:1", "app:1", "sh", "-c", count)
		d.AwaitContainer(30*time.Second, "twice", "not restarted again", inState("exited"))
		if logs := d.Docker("logs", "twice"); logs != "run 1\nrun 2" {
			t.Errorf("the log of two runs is %q", logs)
		}
		if out, _, err := d.Try("start", "-a", "twice"); err == nil || !strings.HasPrefix(out, "run 3") {
			t.Errorf("start -a printed %q, want only the output of its run; %v", out, err)
		}
	})
	t.Run("clients end restarts", func(t *testing.T) {
		d := d.ForTest(t)
		d.Docker("run", "-d", "--name", "loop", "--restart", "always", "app:1", "false")
		d.AwaitContainer(60*time.Second, "loop", "in a longer wait", func(c container.InspectResponse) bool { return c.RestartCount > 2 && c.State.Restarting })
		if ps := d.Docker("ps", "--filter", "name=loop", "--format", "{{.Status}}"); !strings.HasPrefix(ps, "Restarting (1) ") && !strings.HasPrefix(ps, "Up") {
			t.Errorf("its status is %q", ps)
		}
		d.Docker("stop", "loop")
		if c, _ := d.FindContainer("loop"); c.State.Status != "exited" {
			t.Errorf("after a stop it is %s", c.State.Status)
		}
		d.Docker("rm", "loop")
	})
	t.Run("stop command", func(t *testing.T) { testStopCommand(t, d.ForTest(t)) })
	t.Run("health", func(t *testing.T) {
		d := d.ForTest(t)
		port := d.Port(3)
		d.Docker("run", "-d", "--name", "sick", "-p", fmt.Sprintf("%d:80", port), "--health-cmd", "echo bad; exit 1", "--health-interval", "200ms", "--health-retries", "2", "app:1")
		c := d.AwaitHealth(30*time.Second, "sick", "unhealthy")
		if last := c.State.Health.Log[0]; last.Output != "bad\n" || last.ExitCode != 1 {
			t.Errorf("result %+v", last)
		}
		if _, err := harness.Fetch(fmt.Sprintf("http://127.0.0.1:%d/", port)); err != nil {
			t.Errorf("the unhealthy container gets no traffic: %v", err)
		}
		if ps := d.Docker("ps", "--filter", "health=unhealthy", "--format", "{{.Names}}"); ps != "sick" {
			t.Errorf("ps shows %q as unhealthy", ps)
		}
	})
	t.Run("restart of the daemon", func(t *testing.T) { // the last one, because only the outer test may restart it
		d.Docker("run", "-d", "--name", "stays", "--restart", "always", "app:1")
		d.Docker("run", "-d", "--name", "stopped", "--restart", "unless-stopped", "app:1")
		d.Docker("run", "-d", "--name", "ends", "--restart", "on-failure", "app:1")
		d.Docker("stop", "-t", "0", "stays", "stopped")
		before, _ := d.FindContainer("ends")
		d.Kill()
		if err := syscall.Kill(before.State.Pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		d.Start()
		d.AwaitContainer(30*time.Second, "stays", "running", inState("running"))
		d.AwaitContainer(30*time.Second, "ends", "restarted", func(c container.InspectResponse) bool { return c.RestartCount == 1 && c.State.Status == "running" })
		if c, _ := d.FindContainer("stopped"); c.State.Status != "exited" {
			t.Errorf("a stopped container with unless-stopped is %s", c.State.Status)
		}
	})
}
