// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/events"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
	"satld/test/testutil"
)

// createWeb creates a service whose server closes its listener at once on SIGTERM,
// and returns the address of its published port.
func createWeb(d *harness.Daemon, name string, i int, more ...string) string {
	d.T.Helper()
	args := append([]string{"service", "create", "-q", "--name", name, "-p", fmt.Sprintf("%d:80", d.Port(i)), "--env", "VERSION=1",
		"--health-cmd", "/app -probe http://127.0.0.1/health", "--health-interval", "1s", "--health-timeout", "10s", "--stop-grace-period", "30s"}, more...)
	d.Docker(append(args, "app:1", "/app", "-delay", "500ms")...)
	return fmt.Sprintf("127.0.0.1:%d", d.Port(i))
}

// A rolling update in either order loses none of at least 5,000 requests, sent
// at 200 new connections a second (case update-6). It runs before the other e2e tests: on an
// overloaded machine a server may not accept a connection within half a second
// of its withdrawal, which is not the update's fault.
func TestUpdateLosesNoRequest(t *testing.T) {
	testutil.Core(t)
	harness.Alone(t)
	d := harness.Loaded(t)
	const least, rate = 5_000, 200 // for each update
	type run struct {
		order string
		addr  string
		old   map[string]bool
	}
	var runs []run
	for i, order := range []string{"stop-first", "start-first"} {
		r := run{order: order, old: map[string]bool{}}
		r.addr = createWeb(d, order, i, "--replicas", "4", "--update-order", order, "--update-monitor", "2s", "--update-delay", "3s")
		for _, x := range d.Running(order) {
			r.old[x.ID] = true
		}
		runs = append(runs, r)
	}
	reports := make([]chan loadgen.Report, len(runs))
	for i, r := range runs {
		ctx, cancel := context.WithTimeout(context.Background(), testutil.Stretched(3*time.Minute))
		defer cancel()
		updated, stopLoad := context.WithCancel(ctx)
		defer stopLoad()
		reports[i] = make(chan loadgen.Report, 1)
		go func() {
			report := loadgen.Run(ctx, loadgen.Config{Addr: r.addr, Rate: rate, Most: least})
			if report.Requests == least { // continue until the update is complete
				rest := loadgen.Run(updated, loadgen.Config{Addr: r.addr, Rate: rate})
				report.Requests += rest.Requests
				report.Failures = append(report.Failures, rest.Failures...)
				report.Late += rest.Late
			}
			reports[i] <- report
		}()
		d.Docker("service", "update", "-d", "-q", "--env-add", "VERSION=2", r.order)
		go func() {
			defer stopLoad()
			for ctx.Err() == nil {
				data, err := d.Get("/services/" + r.order)
				if err == nil && strings.Contains(string(data), `"State":"completed"`) {
					return
				}
				time.Sleep(200 * time.Millisecond)
			}
		}()
	}
	for i, r := range runs {
		report := <-reports[i]
		t.Logf("%s: %s", r.order, report)
		if len(report.Failures) > 0 || report.Requests < least {
			t.Errorf("%s: want at least %d requests and no failure: %v", r.order, least, report.Failures[:min(len(report.Failures), 20)])
		}
		if state, message := d.UpdateStatus(r.order); state != "completed" {
			t.Errorf("%s: update is %s, want completed: %s", r.order, state, message)
		}
		now := d.Running(r.order)
		for _, x := range now {
			if r.old[x.ID] {
				t.Errorf("%s: task %s was not updated", r.order, x.ID)
			}
		}
		if len(now) != 4 {
			t.Errorf("%s: %d tasks run, want 4", r.order, len(now))
		}
	}
}

// A response that takes 20 s completes although its task is drained meanwhile.
func TestUpdateLetsAnswersComplete(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	addr := createWeb(d, "long", 0, "--replicas", "2", "--update-order", "start-first", "--update-parallelism", "0", "--update-monitor", "1s")
	old := map[string]bool{}
	var direct []string
	for _, x := range d.Running("long") {
		c, _ := d.FindContainer(x.Status.ContainerStatus.ContainerID)
		old[c.ID[:12]], direct = true, append(direct, harness.Address(t, c))
	}
	slow := make(chan loadgen.Report, 1)
	go func() {
		slow <- loadgen.Run(context.Background(), loadgen.Config{Addr: addr, Path: "/slow?for=20s", Rate: 50, Most: 20, Timeout: 40 * time.Second})
	}()
	harness.Eventually(t, 20*time.Second, "all 20 requests are open", func() bool {
		open := 0
		for _, ip := range direct {
			hits, err := harness.Fetch("http://" + ip + "/hits?of=/slow")
			if err != nil {
				t.Fatal(err)
			}
			n, err := strconv.Atoi(hits)
			if err != nil {
				t.Fatal(err)
			}
			open += n
		}
		return open == 20
	})
	d.Docker("service", "update", "-q", "--env-add", "VERSION=2", "long")
	d.AwaitUpdate(time.Minute, "long", "completed") // the CLI has a monitoring period of its own, which can end first
	for _, x := range d.Running("long") {
		if old[x.Status.ContainerStatus.ContainerID[:12]] {
			t.Errorf("task %s was not updated", x.ID)
		}
	}
	report := <-slow
	t.Logf("%s", report)
	if len(report.Failures) > 0 || len(report.Bodies) != 2 {
		t.Errorf("want 20 answers from two tasks and no failure, got %v", report.Bodies)
	}
	for body := range report.Bodies {
		if !old[body] {
			t.Errorf("%s answered, want only tasks of the old version", body)
		}
	}
}

// The label satl.traffic.drain delays the stop signal after the withdrawal.
// Until then the old task still listens, but gets no new connections.
func TestDrainDelay(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	addr := createWeb(d, "drained", 0, "--replicas", "1", "--label", "satl.traffic.drain=4s", "--update-order", "start-first", "--update-monitor", "500ms")
	old := d.Running("drained")[0]
	direct := harness.Path(d.Inspect("", old.Status.ContainerStatus.ContainerID), "NetworkSettings", "Networks")
	var ip string
	for _, n := range direct.(map[string]any) {
		ip, _ = harness.Path(n, "IPAddress").(string)
	}
	if net.ParseIP(ip) == nil {
		t.Fatalf("no address in %v", direct)
	}
	inPool := time.Now() // when the last request was sent that the old task answered
	d.Docker("service", "update", "-d", "-q", "--env-add", "VERSION=2", "drained")
	host := old.Status.ContainerStatus.ContainerID[:12]
	harness.Eventually(t, 20*time.Second, "the old task is out of the pool", func() bool {
		for range 4 {
			sent := time.Now()
			body, err := harness.Fetch("http://" + addr + "/")
			if body == host {
				inPool = sent
			}
			if err != nil || body == host {
				return false
			}
		}
		return true
	})
	if body, err := harness.Fetch("http://" + ip + "/"); body != host && time.Since(inPool) < 4*time.Second {
		t.Errorf("during its drain, the old task's address answers %q, %v", body, err)
	}
	d.AwaitUpdate(20*time.Second, "drained", "completed")
	var signalled time.Time
	harness.Eventually(t, 20*time.Second, "the old task gets its stop signal", func() (ok bool) {
		signalled, ok = harness.EventOf(d.Events(inPool, `{"type":["container"]}`), old.Status.ContainerStatus.ContainerID, events.ActionKill)
		return ok
	})
	if took := signalled.Sub(inPool); took < 4*time.Second {
		t.Errorf("the stop signal came %v after the task was last in the pool, want 4s", took)
	}
}

// When a start-first update fails because its tasks never pass, the old tasks
// keep running and serving under the same IDs (case update-1).
func TestFailedUpdateLeavesTheOldTasks(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	for _, parallelism := range []string{"1", "0"} {
		name := "kept" + parallelism
		addr := createWeb(d, name, len(parallelism)+int(parallelism[0]-'0'), "--replicas", "2", "--update-order", "start-first", "--update-parallelism", parallelism,
			"--update-failure-action", "rollback", "--update-monitor", "1s", "--health-retries", "1", "--restart-max-attempts", "1")
		old := map[string]bool{}
		for _, x := range d.Running(name) {
			old[x.ID] = true
		}
		ctx, stopLoad := context.WithTimeout(context.Background(), testutil.Stretched(2*time.Minute))
		defer stopLoad()
		reports := make(chan loadgen.Report, 1)
		go func() { reports <- loadgen.Run(ctx, loadgen.Config{Addr: addr, Rate: 100}) }()
		d.Docker("service", "update", "-d", "-q", "--health-cmd", "echo not today; exit 7", name)
		message := d.AwaitUpdate(90*time.Second, name, "rollback_completed")
		stopLoad()
		report := <-reports
		t.Logf("%s: %s; %s", name, report, message)
		if len(report.Failures) > 0 || report.Requests < 100 {
			t.Errorf("%s: want at least 100 requests and no failure", name)
		}
		now := d.Running(name)
		for _, x := range now {
			if !old[x.ID] {
				t.Errorf("%s: task %s is new, want only the old tasks", name, x.ID)
			}
		}
		if len(now) != 2 {
			t.Errorf("%s: %d tasks run, want the 2 old ones", name, len(now))
		}
	}
}

// The message of a paused update names the failed task, its exit code and the
// probe's last output. The CLI that waits for the update exits with 1.
func TestPausedUpdateSaysWhy(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	createWeb(d, "paused", 0, "--replicas", "2", "--update-monitor", "1s", "--update-failure-action", "pause", "--health-retries", "1", "--restart-max-attempts", "0")
	_, stderr, err := d.Try("service", "update", "-q", "--health-cmd", "echo not today; exit 7", "paused")
	if err == nil {
		t.Error("the CLI exits with 0 for a paused update, want 1")
	}
	state, message := d.UpdateStatus("paused")
	t.Logf("%s: %s; the CLI: %s", state, message, strings.TrimSpace(stderr))
	if state != "paused" {
		t.Errorf("update state is %q, want paused", state)
	}
	for _, want := range []string{"exit code 7", "not today"} {
		if !strings.Contains(message, want) || !strings.Contains(stderr, want) {
			t.Errorf("the update message and the CLI's output must both contain %q", want)
		}
	}
	named := false
	for _, x := range d.Tasks("paused") {
		named = named || x.Status.State == "failed" && strings.Contains(message, x.ID)
	}
	if !named {
		t.Errorf("the update message names no failed task: %q", message)
	}
	// The next update ends the pause.
	d.Docker("service", "update", "-q", "--health-cmd", "/app -probe http://127.0.0.1/health", "--health-retries", "3", "paused")
	d.AwaitUpdate(time.Minute, "paused", "completed")
}
