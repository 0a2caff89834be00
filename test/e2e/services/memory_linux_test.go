// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: limits a node with a cgroup, and reads oom_score_adj. Package jails has the tests for FreeBSD.

package services

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
)

func TestNodeShortOfMemory(t *testing.T) {
	harness.Parallel(t)
	memory := harness.NewMemory(t, "256M")
	d := harness.Loaded(t)
	memory.Confine(d)
	create := func(name, limit, script string) {
		d.Docker("service", "create", "-d", "--name", name, "--limit-memory", limit, "--no-healthcheck", "--no-resolve-image",
			"--restart-delay", "1h", "--stop-grace-period", "0s", "app:1", "sh", "-c", script)
	}
	await := func(want string) (status string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "the status says: "+want, func() bool {
			status, _ = d.Satl("status")
			return strings.Contains(status, want)
		})
		return status
	}
	const large = "exec dd if=/dev/zero of=/dev/null bs=400M count=1"

	create("limited", "32M", large)
	if status := await("killed at its limit of 32MiB"); strings.Contains(status, "short of memory") {
		t.Errorf("a task's own limit counts as a shortage:\n%s", status)
	}
	var own []int
	harness.Eventually(t, time.Minute, "only the daemon and its shim run", func() bool {
		own = harness.ProcessesOf("--state-dir\x00" + d.State)
		return len(own) == 2
	})

	create("large", "1G", large)
	await("out of memory: killed because its node was short of memory")
	create("workers", "0", harness.Hog(40))
	await("task workers.1 because its node was short of memory")
	t.Log(await("was short of memory, and the kernel has killed"))
	for _, pid := range own {
		if !harness.ProcessAlive(pid) {
			t.Errorf("process %d of satld was killed", pid)
		}
	}
}

func TestWaveFitsTheFreeMemory(t *testing.T) {
	harness.Parallel(t)
	memory := harness.NewMemory(t, "990M") // for 8 replicas of 100 MB, and one more
	d := harness.Loaded(t)
	d.Term()
	d.Extra = append(d.Extra, memory.Flag())
	d.Start()
	d.ExpectSatl(0, "", "service create -d --no-resolve-image --name web --replicas 8 "+
		"--health-http /health --health-port 80 app:1 /app -ballast 100 -delay 1s")
	d.ContainersBySlot("web", 8)

	d.ExpectSatl(0, "", "service update -d --no-resolve-image --image app:2 web")
	d.AwaitUpdate(2*time.Minute, "web", "completed")
	if tasks := d.Docker("service", "ps", "--no-trunc", "web"); strings.Contains(tasks, "Failed") || strings.Contains(tasks, "memory") {
		t.Errorf("a task was killed:\n%s", tasks)
	}
}

func TestContainersAreKilledBeforeSatld(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	const show = "cat /proc/self/oom_score_adj"
	d.Docker("run", "-d", "--name", "app", "--health-cmd", show, "--health-interval", "200ms", "app:1")
	harness.Eventually(t, time.Minute, "the probe passes", func() bool {
		return d.Docker("inspect", "-f", "{{.State.Health.Status}}", "app") == "healthy"
	})
	_, stderr, err := d.Client("docker", []byte("FROM app:1\nRUN "+show+" >/score\n"), "build", "-t", "built", "-")
	if err != nil {
		t.Fatalf("%v: %s", err, stderr)
	}
	number := func(text string) int {
		n, err := strconv.Atoi(strings.TrimSpace(text))
		nettest.Must(t, err)
		return n
	}
	own, err := os.ReadFile(fmt.Sprintf("/proc/%d/oom_score_adj", d.Cmd.Process.Pid))
	nettest.Must(t, err)
	want := min(max(number(string(own))+500, 0), 1000)
	for name, score := range map[string]string{
		"first process": d.Docker("exec", "app", "cat", "/proc/1/oom_score_adj"),
		"exec":          d.Docker("exec", "app", "sh", "-c", show),
		"probe":         d.Docker("inspect", "-f", "{{(index .State.Health.Log 0).Output}}", "app"),
		"build":         d.Docker("run", "--rm", "built", "cat", "/score"),
	} {
		if number(score) != want {
			t.Errorf("the %s has the score %s, want %d", name, score, want)
		}
	}
	if got := d.Docker("run", "--rm", "--oom-score-adj", "777", "app:1", "sh", "-c", show); got != "777" {
		t.Errorf("with --oom-score-adj 777, the score is %s", got)
	}
}
