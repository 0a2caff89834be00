// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/test/e2e/internal/harness"
)

// A task's health decides whether it gets traffic and whether it is replaced
// (docs/reference/health/traffic.md).
func TestHealthAndTraffic(t *testing.T) {
	harness.Parallel(t)
	shared := harness.Loaded(t)
	for i, c := range []struct {
		name string
		f    func(t *testing.T, d *harness.Daemon, port int)
	}{
		{"two thresholds", twoThresholds},
		{"start limit", startLimit},
		{"unroute only", unrouteOnly},
		{"report only", reportOnly},
		{"fail-open", failOpen},
		{"unready", unready},
		{"changed check", checkChanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			harness.Parallel(t)
			c.f(t, shared.ForTest(t), shared.Port(i))
		})
	}
}

// twoThresholds checks that a failing task leaves traffic at the first
// threshold and is replaced at the second.
func twoThresholds(t *testing.T, d *harness.Daemon, port int) {
	d.CreateProbed("two", "http=/health unroute-after=2 replace-after=8", append(harness.Publishes(port), "--restart-delay", "0s")...)
	first := d.ContainersBySlot("two", 1)[1]
	d.AwaitResponders("the task serves", port, first)
	d.MakeUnhealthy(first)
	d.AwaitResponders("the unhealthy task is out of traffic", port)
	if r := d.Running("two"); len(r) != 1 || r[0].Status.ContainerStatus.ContainerID != first {
		// Six more failures replace it. On a busy machine they may have happened already.
		t.Logf("the task was replaced before the check: %+v", r)
	}
	x := d.AwaitTask(60*time.Second, "two", "failed", harness.Failed)
	if !strings.Contains(x.Status.Err, "unhealthy: 8/8 probes failed") || !strings.Contains(x.Status.Err, "HTTP 503") {
		t.Errorf("Status.Err is %q, want the reason and HTTP 503", x.Status.Err)
	}
	var order []string
	for line := range strings.Lines(d.FullLog()) {
		if !strings.Contains(line, x.ID) {
			continue
		}
		for _, msg := range []string{`msg="health changed"`, `msg="container will be replaced"`} {
			if strings.Contains(line, msg) && strings.Contains(line, "unhealthy") {
				order = append(order, msg)
			}
		}
	}
	if len(order) != 2 || !strings.Contains(order[1], "replaced") {
		t.Errorf("the log has %q, want the withdrawal and then the replacement", order)
	}
	harness.Eventually(t, 30*time.Second, "the new task serves", func() bool {
		seen := harness.Responders(port)
		return len(seen) == 1 && !seen[first[:12]]
	})
}

// startLimit checks that failures during the start do not count, but that the
// start has a time limit.
func startLimit(t *testing.T, d *harness.Daemon, _ int) {
	d.CreateProbed("slow", "http=/status?code=503 http.port=80 start-limit=4s unroute-after=1", "--restart-condition", "none")
	x := d.AwaitTask(60*time.Second, "slow", "failed", harness.Failed)
	if !strings.Contains(x.Status.Err, "4s") || !strings.Contains(x.Status.Err, "HTTP 503") {
		t.Errorf("Status.Err is %q, want the reason and HTTP 503", x.Status.Err)
	}
	c, ok := d.FindContainer(x.Status.ContainerStatus.ContainerID)
	if !ok {
		t.Fatal("the container of the failed task is gone")
	}
	log := c.State.Health.Log
	if n := len(log); n < 2 || log[n-1].End.Sub(log[0].Start) < 2*time.Second {
		t.Errorf("the task failed after %d probes, want it to use its start limit: %+v", n, log)
	}
}

// unrouteOnly checks that a task with action=unroute is never replaced for its
// health.
func unrouteOnly(t *testing.T, d *harness.Daemon, port int) {
	d.CreateProbed("kept", "http=/health action=unroute", append(harness.Publishes(port), "--health-retries", "1")...)
	id := d.ContainersBySlot("kept", 1)[1]
	d.AwaitResponders("the task serves", port, id)
	d.MakeUnhealthy(id)
	d.AwaitResponders("the unhealthy task is out of traffic", port)
	d.AwaitContainer(60*time.Second, id, "unhealthy after 5 failures", func(c container.InspectResponse) bool { return c.State.Health.FailingStreak >= 5 })
	d.MakeHealthy(id)
	d.AwaitResponders("the task is back in traffic", port, id)
	if n := len(d.Tasks("kept")); n != 1 {
		t.Errorf("the service has had %d tasks, want 1", n)
	}
}

// reportOnly checks that health with action=none is only reported.
func reportOnly(t *testing.T, d *harness.Daemon, port int) {
	d.CreateProbed("shown", "http=/status?code=500 http.port=80 action=none", append(harness.Publishes(port), "--health-retries", "1")...)
	id := d.ContainersBySlot("shown", 1)[1]
	d.AwaitHealth(30*time.Second, id, "unhealthy")
	d.AwaitResponders("the unhealthy task serves", port, id)
	if out := d.Docker("ps", "--filter", "id="+id, "--format", "{{.Status}}"); !strings.HasSuffix(out, "(unhealthy)") {
		t.Errorf("docker ps shows %q, want (unhealthy)", out)
	}
}

// failOpen checks that all running tasks get traffic if none is healthy, except
// those that are still starting, and that satl reports it.
func failOpen(t *testing.T, d *harness.Daemon, port int) {
	d.CreateProbed("open", "http=/health replace-after=600", append(harness.Publishes(port), "--health-retries", "2", "--replicas", "2", "--label", "satl.traffic.fail-open=true")...)
	ids := d.ContainersBySlot("open", 2)
	d.AwaitResponders("both tasks serve", port, ids[1], ids[2])
	d.MakeUnhealthy(ids[1])
	d.AwaitResponders("only the healthy task serves", port, ids[2])
	d.MakeUnhealthy(ids[2])
	harness.Eventually(t, 30*time.Second, "the service fails open", func() bool { h := health(d, "open"); return h.FailingOpen && h.Serving == 2 })
	d.AwaitResponders("both unhealthy tasks serve", port, ids[1], ids[2])
	if addrs := d.Resolve("open"); len(addrs) != 2 {
		t.Errorf("its name resolves to %v, want both tasks", addrs)
	}
	if out, _ := d.Satl("health", "open"); !strings.Contains(out, "failing open") {
		t.Errorf("satl health does not contain \"failing open\":\n%s", out)
	}
	// A third task gets no traffic while it is starting.
	d.Docker("service", "scale", "-d", "open=3")
	third := d.AwaitContainer(30*time.Second, "open.3", "up", func(c container.InspectResponse) bool { return c.State.Running })
	if harness.Responders(port)[third.ID[:12]] && taskState(d, "open", 3) == "starting" {
		t.Error("a starting task gets traffic")
	}
	d.AwaitResponders("only the new, healthy task serves", port, third.ID)
	d.MakeHealthy(ids[2])
	d.AwaitResponders("both healthy tasks serve", port, ids[2], third.ID)
	if h := health(d, "open"); h.FailingOpen {
		t.Error("health still reports that the service fails open")
	}
	// Scaling down removes the task without traffic first.
	d.Docker("service", "scale", "-d", "open=2")
	if slots := d.ContainersBySlot("open", 2); slots[2] != ids[2] || slots[3] != third.ID {
		t.Errorf("containers by slot after scaling down: %v, want slots 2 and 3", slots)
	}
}

func taskState(d *harness.Daemon, service string, slot int) (state string) {
	d.T.Helper()
	for _, x := range d.Tasks(service) {
		if x.Slot == slot {
			state = x.Status.State
		}
	}
	return state
}

// unready checks that withdrawing a task or the node takes even a service out
// of traffic that would fail open. Its tasks stay reachable at their own
// addresses, and the withdrawal survives a restart of the daemon.
func unready(t *testing.T, _ *harness.Daemon, _ int) {
	d := harness.Loaded(t)
	port := d.Port(0)
	d.CreateProbed("held", "http=/health", append(harness.Publishes(port), "--label", "satl.traffic.fail-open=true")...)
	id := d.ContainersBySlot("held", 1)[1]
	c, _ := d.FindContainer(id)
	direct := "http://" + harness.Address(t, c) + "/"
	node := d.Docker("info", "--format", "{{.Swarm.NodeID}}")
	checkWithdrawn := func(what string) {
		t.Helper()
		d.AwaitResponders(what, port)
		if body, err := harness.Fetch(direct); err != nil || body != id[:12] {
			t.Errorf("%s: at its own address the task answers %q, %v", what, body, err)
		}
		if h := health(d, "held"); h.FailingOpen || h.Serving != 0 || h.Tasks[0].Ready || h.Tasks[0].Verdict != "healthy" {
			t.Errorf("%s: health is %+v, want a healthy task that is not ready", what, h)
		}
	}
	for _, who := range []string{"held.1", node} {
		d.AwaitResponders("the task serves", port, id)
		if out, code := d.Satl("unready", who); code != 0 {
			t.Fatalf("satl unready %s: exit %d, want 0: %s", who, code, out)
		}
		checkWithdrawn("unready " + who)
		d.Kill()
		d.Start()
		d.AwaitHealth(30*time.Second, id, "healthy")
		checkWithdrawn("unready " + who + ", after a restart")
		if out, code := d.Satl("ready", who); code != 0 {
			t.Fatalf("ready %s: exit %d, %s", who, code, out)
		}
	}
	d.AwaitResponders("the task serves at the end", port, id)
	if n := len(d.Tasks("held")); n != 1 {
		t.Errorf("the service has had %d tasks, want 1", n)
	}
}

// checkChanged checks that a new healthcheck is a new version of the task. In a
// start-first update the old task serves until the new one passes; in a
// stop-first update no task serves in between.
func checkChanged(t *testing.T, d *harness.Daemon, port int) {
	d.CreateProbed("check", "http=/health", append(harness.Publishes(port), "--health-retries", "30", "--update-order", "start-first", "--update-monitor", "1s")...)
	first := d.ContainersBySlot("check", 1)[1]
	d.AwaitResponders("the task serves", port, first)
	update := func(path string, args ...string) {
		d.Docker(append(append([]string{"service", "update", "-q", "--no-resolve-image", "--container-label-add", "satl.health.http=" + path}, args...), "check")...)
	}
	stop, gaps := make(chan struct{}), make(chan int)
	go func() {
		n := 0
		for {
			select {
			case <-stop:
				gaps <- n
				return
			default:
			}
			if _, err := harness.Fetch(fmt.Sprintf("http://127.0.0.1:%d/", port)); err != nil {
				n++
			}
			time.Sleep(10 * time.Millisecond)
		}
	}()
	update("/health?again")
	second := d.ContainersBySlot("check", 1)[1]
	close(stop)
	if n := <-gaps; n > 0 {
		t.Errorf("%d requests failed during the start-first update, want none", n)
	}
	if second == first {
		t.Fatal("the new healthcheck did not replace the task")
	}
	d.AwaitResponders("the new task serves", port, second)
	// Stop-first: the old task ends before the new one passes.
	update("/health?thrice", "--update-order", "stop-first", "--args", "/app -delay 4s", "-d")
	d.AwaitResponders("no task serves", port)
	third := d.ContainersBySlot("check", 1)[1]
	d.AwaitResponders("the newest task serves", port, third)
	if third == second {
		t.Error("the stop-first update did not replace the task")
	}
}
