// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
)

const presetLabel = "--label=satl.preset=production"

// createWorkers creates the service web, whose tasks have one worker, and returns its containers.
func createWorkers(d *harness.Daemon, replicas int, flags []string, server ...string) map[int]string {
	args := []string{
		"service", "create", "-q", "-d", "--no-resolve-image", "--name=web", fmt.Sprint("--replicas=", replicas), fmt.Sprintf("-p=%d:80", d.Port(0)),
		"--health-interval=500ms", "--health-timeout=2s", "--health-start-period=5m", "--stop-grace-period=1s", "--restart-delay=1s",
	}
	d.Docker(slices.Concat(args, flags, []string{"app:1", "/app", "-workers=1"}, server)...)
	return d.ContainersBySlot("web", replicas)
}

// overloadWorkers sends twice as much as so many workers can do, until finish is called.
func overloadWorkers(d *harness.Daemon, workers, keepAlive int) (finish func() loadgen.Report) {
	ctx, stop := context.WithCancel(d.T.Context())
	reports := make(chan loadgen.Report, 1)
	go func() {
		addr := fmt.Sprint("127.0.0.1:", d.Port(0))
		reports <- loadgen.Run(ctx, loadgen.Config{Addr: addr, Path: "/?for=200ms", Rate: 10 * workers, Timeout: 5 * time.Minute, KeepAlive: keepAlive})
	}()
	return func() loadgen.Report {
		stop()
		return <-reports
	}
}

func awaitStatus(d *harness.Daemon, texts ...string) {
	d.T.Helper()
	harness.Eventually(d.T, 2*time.Minute, fmt.Sprintf("the status says %q", texts), func() bool {
		out, _ := d.Satl("status", "web")
		out = strings.Join(strings.Fields(out), " ")
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
	})
}

func TestPresetKeepsBusyTasks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		probe     string
		keepAlive int
		server    []string
	}{
		"queue in the kernel": {probe: harness.ProbePath},
		"kept connections":    {probe: "--health-cmd=wget -qO- http://127.0.0.1/health", keepAlive: 400, server: []string{"-keep-alive"}},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			d := harness.Loaded(t)
			containers := createWorkers(d, 2, []string{presetLabel, c.probe, "--health-retries=3"}, c.server...)
			finish := overloadWorkers(d, 2, c.keepAlive)
			for _, id := range containers {
				// If the queue grows fast, the verdict comes before the first late pass, which then lifts it.
				d.AwaitContainer(2*time.Minute, id, "healthy after three timeouts in a row", func(c container.InspectResponse) bool {
					log := c.State.Health.Log
					timedOut := len(log) >= 3 && !slices.ContainsFunc(log[len(log)-3:], func(r *container.HealthcheckResult) bool { return r.ExitCode != -1 })
					return timedOut && c.State.Health.Status == container.Healthy
				})
			}
			awaitStatus(d, "running tasks have passed their probe only late") // on a busy machine, the cause names the node
			if report := finish(); len(report.Failures) > 0 {
				t.Errorf("requests have failed: %s", report)
			}
			if now := d.ContainersBySlot("web", 2); !maps.Equal(now, containers) {
				t.Errorf("the containers are %v, want %v", now, containers)
			}
		})
	}
}

func TestStatusSaysThatABusyTaskWasKilled(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	createWorkers(d, 1, []string{harness.ProbePath, "--health-retries=3", "--restart-condition=none"})
	defer overloadWorkers(d, 1, 0)()
	d.AwaitTask(2*time.Minute, "web", "is killed", harness.Failed)
	awaitStatus(d, "stopped for their health although they passed late: 1")
}

func TestPresetReplacesDeadlockedTasksSuccessorFirst(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	since := time.Now()
	old := createWorkers(d, 2, []string{presetLabel, harness.ProbePath, "--container-label=satl.health.replace-after=3"})
	for _, id := range old {
		d.Docker("exec", id, "touch", "/tmp/locked")
	}
	harness.Eventually(t, 3*time.Minute, "both tasks have failed", func() bool {
		return len(slices.DeleteFunc(d.Tasks("web"), func(task harness.Task) bool { return !harness.Failed(task) })) == 2
	})
	successors := d.ContainersBySlot("web", 2)
	events := d.Events(since, "")
	for slot, id := range old {
		died, hasDied := harness.EventOf(events, id, "die")
		passed, hasPassed := harness.EventOf(events, successors[slot], "health_status: healthy")
		if !hasDied || !hasPassed || died.Before(passed) {
			t.Errorf("slot %d: the old task ended at %v, and its successor passed at %v", slot, died, passed)
		}
	}
}

func TestStatusNotesClientsThatMissNewTasks(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	createWorkers(d, 1, []string{harness.ProbePath, "--health-timeout=1m", "--health-interval=1h", "--health-start-interval=500ms"}, "-keep-alive")
	ctx, stop := context.WithCancel(t.Context())
	reports := make(chan loadgen.Report, 1)
	go func() {
		reports <- loadgen.Run(ctx, loadgen.Config{Addr: fmt.Sprint("127.0.0.1:", d.Port(0)), Rate: 5, Serial: true, KeepAlive: 1, Timeout: time.Minute})
	}()
	// The node compares the number of tasks at intervals, so it may miss a growth just after the start.
	replicas, scaled := 1, time.Now()
	harness.Eventually(t, 3*time.Minute, "the note", func() bool {
		if time.Since(scaled) > 10*time.Second {
			replicas, scaled = replicas+1, time.Now()
			d.Docker("service", "scale", "-d", fmt.Sprint("web=", replicas))
		}
		out, _ := d.Satl("status", "web")
		return strings.Contains(out, "clients keep their connections")
	})
	stop()
	if r := <-reports; len(r.Failures) > 0 || len(r.Bodies) != 1 {
		t.Errorf("the connection was not left alone: %s", r)
	}
}

func TestSoleTaskThatFailsOpenIsNotReplacedAtOnce(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	id := createWorkers(d, 1, []string{"--label=satl.traffic.fail-open=true", "--health-cmd=test ! -e /tmp/bad", "--health-timeout=1m"})[1]
	broken := time.Now()
	d.Docker("exec", id, "touch", "/tmp/bad")
	d.AwaitTask(3*time.Minute, "web", "is replaced in the end", harness.Failed)
	if died, _ := harness.EventOf(d.Events(broken, ""), id, "die"); died.Sub(broken) < 25*time.Second {
		t.Errorf("it was stopped after %v", died.Sub(broken))
	}
}
