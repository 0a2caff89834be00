// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// `docker stats` and `docker update` work for containers of `run` and of services, and new
// limits are kept by later runs and daemons.
func TestStatsAndUpdate(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("run", "-d", "--name", "web", "-m", "64m", "app:1", "sleep", "1000")
	d.Docker("create", "--name", "idle", "app:1", "true")
	d.Create("task", harness.Shell("true"))
	held := d.AwaitHealth(30*time.Second, "task", "healthy")
	stats := func(args ...string) []string {
		t.Helper()
		out := d.Docker(append([]string{"stats", "--no-stream", "--format", "{{.Name}} {{.MemUsage}} {{.PIDs}}"}, args...)...)
		return strings.Split(out, "\n")
	}
	all := stats("--all")
	if !slices.ContainsFunc(all, func(l string) bool { return strings.HasPrefix(l, "web ") && strings.HasSuffix(l, "/ 64MiB 1") }) ||
		!slices.Contains(all, "idle 0B / 0B 0") || !slices.ContainsFunc(all, func(l string) bool { return strings.HasPrefix(l, strings.TrimPrefix(held.Name, "/")+" ") }) {
		t.Errorf("stats of all containers: %q", all)
	}
	d.Docker("update", "-m", "48m", "--pids-limit", "20", "web")
	for _, when := range []string{"after the update", "after a restart of the daemon", "after a restart of the container"} {
		if got := stats("web"); len(got) != 1 || !strings.HasSuffix(got[0], "/ 48MiB 1") {
			t.Errorf("%s: %q, want a limit of 48MiB", when, got)
		}
		switch when {
		case "after the update":
			d.Term()
			d.Start()
		case "after a restart of the daemon":
			d.Docker("restart", "-t", "0", "web")
		}
	}
}

// `docker service update` changes the limits of running tasks, without new ones.
func TestLimitsOfService(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("service", "create", "-q", "--name", "web", "--limit-memory", "64m", "--stop-signal", "KILL", "--restart-delay", "1ms", "app:1", "sleep", "1000")
	tasks := func() string { return d.Docker("service", "ps", "-q", "--no-trunc", "web") }
	before := tasks()
	for _, c := range []struct{ flags, limit string }{
		{"--limit-memory=96m --reserve-memory=32m --limit-cpu=0.5", " / 96MiB"}, {"--limit-memory=0 --limit-cpu=0", "GiB"}, {"--limit-memory=48m", " / 48MiB"},
	} {
		d.Docker(append(append([]string{"service", "update", "-q"}, strings.Fields(c.flags)...), "web")...)
		harness.Eventually(t, 30*time.Second, "the task is limited to"+c.limit, func() bool {
			return strings.HasSuffix(d.Docker("stats", "--no-stream", "--format", "{{.MemUsage}}"), c.limit)
		})
		if after := tasks(); after != before {
			t.Errorf("%s: tasks %q, want %q", c.flags, after, before)
		}
	}
	if !harness.OnLinux(t, "reads the cgroup, and fills /dev/shm") {
		return
	}
	id := d.Docker("ps", "-q")
	for _, c := range []struct{ limit, want string }{{"50", "50"}, {"0", "max"}} {
		d.Docker("service", "update", "-d", "--limit-pids", c.limit, "web")
		harness.Eventually(t, 30*time.Second, "the same task has the limit of processes "+c.want, func() bool {
			return d.Docker("exec", id, "sh", "-c", "cd /sys/fs/cgroup; cat pids.max 2>/dev/null || cat pids/pids.max") == c.want
		})
	}

	// A task that uses more than its new limit does not fail: a rollout replaces it.
	d.Docker("exec", d.Docker("ps", "-q"), "busybox", "dd", "if=/dev/zero", "of=/dev/shm/ballast", "bs=1M", "count=36")
	d.Docker("service", "update", "-d", "--limit-memory=16m", "web")
	harness.Eventually(t, time.Minute, "a task is limited to 16MiB", func() bool {
		out, _, err := d.Try("stats", "--no-stream", "--format", "{{.MemUsage}}")
		return err == nil && strings.Contains(out, " / 16MiB")
	})
	if states := d.Docker("service", "ps", "--format", "{{.CurrentState}}", "web"); strings.Contains(states, "Failed") {
		t.Errorf("states of the tasks: %q", states)
	}
	if update := d.Docker("service", "inspect", "--format", "{{json .UpdateStatus}}", "web"); update == "null" {
		t.Error("there was no rollout")
	}
}
