// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// Failed deploys leave a record of what the rollout's health gate saw
// (docs/reference/health/healthchecks.md).
func TestRolloutGate(t *testing.T) {
	harness.Parallel(t)
	shared := harness.Loaded(t)
	for i, c := range []struct {
		name string
		f    func(t *testing.T, d *harness.Daemon, port int)
	}{
		{"no route", gateNoRoute},
		{"redirects", gateRedirects},
		{"secrets", recordKeepsSecrets},
		{"a command", recordOfACommand},
	} {
		t.Run(c.name, func(t *testing.T) {
			harness.Parallel(t)
			c.f(t, shared.ForTest(t), shared.Port(i))
		})
	}
}

// gateNoRoute checks that a version which answers 404 is abandoned after 20
// such answers, is rolled back and leaves a record, while the old version keeps
// serving.
func gateNoRoute(t *testing.T, d *harness.Daemon, port int) {
	d.Docker(append(append([]string{"service", "create", "-q", "--no-resolve-image", "--name", "shop", "--update-order", "start-first", "--update-failure-action", "rollback",
		"--update-monitor", "1s", "--rollback-monitor", "1s", "--stop-grace-period", "1s", "--container-label", "satl.health.http=/health", "--container-label", "satl.health.profile=gate"},
		harness.Publishes(port)...), "app:1")...)
	old := d.ContainersBySlot("shop", 1)[1]
	d.AwaitResponders("the task serves", port, old)
	good := d.Service("shop").Version.Index
	d.Docker("service", "update", "-d", "-q", "--no-resolve-image", "--image", "app:2", "--container-label-add", "satl.health.http=/status?code=404", "shop")
	deadline := time.Now().Add(testutil.Stretched(3 * time.Minute))
	for {
		if seen := harness.Responders(port); len(seen) != 1 || !seen[old[:12]] {
			t.Fatalf("during the update %v serve, want only the old task", seen)
		}
		if u := d.Service("shop").UpdateStatus; u != nil && strings.HasPrefix(string(u.State), "rollback_completed") {
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("the update is not rolled back after 3m: %+v", u)
		}
		time.Sleep(500 * time.Millisecond)
	}
	version, f := d.AwaitRecord(30*time.Second, "shop")
	if version.Version == good || !strings.HasPrefix(version.Image, "app:2@sha256:") || version.State == "current" || len(version.Reports) != 1 {
		t.Errorf("record of the failed version: %+v", version)
	}
	if f.Step != "health_gate" || !strings.HasPrefix(f.Detail, "No route at the health path") || !strings.Contains(f.Detail, "ended early") {
		t.Errorf("step is %s with detail %q, want the gate ended early by a missing route", f.Step, f.Detail)
	}
	if got := f.Sequence(); !strings.HasSuffix(got, "404 x 20") || !f.Gate.EndedEarly || f.Gate.AnsweredBy != "application" {
		t.Errorf("results are %s, ended early %v, answered by %s", got, f.Gate.EndedEarly, f.Gate.AnsweredBy)
	}
	if f.Gate.Last == nil || f.Gate.Last.Status != 404 || f.Gate.Compute == nil || f.Gate.Compute.State != "running" {
		t.Errorf("last answer %+v of process %+v, want 404 of a running one", f.Gate.Last, f.Gate.Compute)
	}
	if c := f.Gate.Console; c == nil || len(c.Lines) != 1 || !strings.Contains(c.Lines[0], "listening on") || c.Truncated {
		t.Errorf("unexpected console in the record: %+v", c)
	}
	// satl shows the whole record.
	out, code := d.Satl("service", "versions", "--reports", "shop")
	if code != 0 || !strings.Contains(out, `"ended_early": true`) {
		t.Errorf("satl service versions --reports: exit %d, want 0 and the record\n%s", code, out)
	}
	// The failed task names the reason too.
	x := d.AwaitTask(10*time.Second, "shop", "failed", harness.Failed)
	if !strings.Contains(x.Status.Err, "health gate ended early: 20 probes in a row were answered 404") {
		t.Errorf("Status.Err is %q, want the end of the gate in it", x.Status.Err)
	}
}

// gateRedirects checks that a redirect does not pass the gate and is not
// followed, and that the record says so.
func gateRedirects(t *testing.T, d *harness.Daemon, _ int) {
	port, connections := harness.CountConnections(t)
	d.Docker("service", "create", "-d", "-q", "--no-resolve-image", "--name", "moved", "--restart-condition", "none",
		"--container-label", fmt.Sprintf("satl.health.http=/redirect?to=http://%s.0.1:%d/", d.Subnet, port), "--container-label", "satl.health.http.port=80",
		"--container-label", "satl.health.profile=gate", "app:1", "sh", "-c", "/app & sleep 20; exit 3")
	_, f := d.AwaitRecord(90*time.Second, "moved")
	if !strings.HasPrefix(f.Detail, "The process ended with exit code 3") || !strings.Contains(f.Detail, "The last response was a redirect (302), and the check does not follow it.") {
		t.Errorf("detail is %q, want the exit code and the unfollowed redirect", f.Detail)
	}
	if got := f.Sequence(); !strings.Contains(got, "302 x ") || f.Gate.EndedEarly || f.Gate.Last == nil || f.Gate.Last.Status != 302 || !strings.Contains(f.Gate.Last.ContentType, "text/html") {
		t.Errorf("results are %s, ended early %v, last %+v", got, f.Gate.EndedEarly, f.Gate.Last)
	}
	if c := f.Gate.Compute; c == nil || c.State != "exited" || c.ExitCode == nil || *c.ExitCode != 3 {
		t.Errorf("process state is %+v, want exited with 3", c)
	}
	if n := connections.Load(); n > 0 {
		t.Errorf("the probe contacted the other host %d times", n)
	}
	d.AwaitTask(10*time.Second, "moved", "failed", harness.Failed)
}

// recordKeepsSecrets checks that the application's answer and console output
// are in the record with a limited size, and not in its detail.
func recordKeepsSecrets(t *testing.T, d *harness.Daemon, _ int) {
	d.CreateProbed("talks", "http=/secret http.port=80 first=5s", "--health-retries", "3", "--restart-condition", "none", "--", "app:1",
		"sh", "-c", "for i in $(seq 60); do echo line $i; done; exec /app")
	_, f := d.AwaitRecord(60*time.Second, "talks")
	if !strings.HasPrefix(f.Detail, "The application was not ready until the end (503)") || !strings.HasSuffix(f.Sequence(), "503 x 3") {
		t.Errorf("detail is %q after %s", f.Detail, f.Sequence())
	}
	if l := f.Gate.Last; l == nil || l.Status != 503 || !strings.HasPrefix(l.ContentType, "text/plain") || !strings.Contains(l.Body, "hunter2") || len(l.Body) > 512 {
		t.Errorf("last answer is %+v, want 503 with at most 512 bytes of its body", l)
	}
	if c := f.Gate.Console; c == nil || len(c.Lines) != 40 || !c.Truncated || !slices.ContainsFunc(c.Lines, func(l string) bool { return strings.Contains(l, "hunter2") }) {
		t.Errorf("unexpected console in the record: %+v", c)
	}
}

// recordOfACommand checks that a command probe leaves the same record, with
// exit codes instead of HTTP statuses.
func recordOfACommand(t *testing.T, d *harness.Daemon, _ int) {
	d.Docker("service", "create", "-d", "-q", "--no-resolve-image", "--name", "job", "--restart-condition", "none", "--health-interval", "1s", "--health-retries", "2",
		"--health-cmd", "echo postgres://admin:hunter2@db.internal; exit 7", "app:1")
	_, f := d.AwaitRecord(60*time.Second, "job")
	if f.Step != "health_gate" || !strings.HasPrefix(f.Detail, "The probe command fails with exit code 7") || f.Sequence() != "exit 7 x 2" {
		t.Errorf("step is %s, detail %q, results %s", f.Step, f.Detail, f.Sequence())
	}
	if l := f.Gate.Last; l == nil || l.ExitCode == nil || *l.ExitCode != 7 || !strings.Contains(l.Output, "hunter2") || f.Gate.AnsweredBy != "unknown" || f.Gate.EndedEarly {
		t.Errorf("last result is %+v, answered by %s", l, f.Gate.AnsweredBy)
	}
}
