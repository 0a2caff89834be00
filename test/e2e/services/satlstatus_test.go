// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
)

// brokenStack has a healthy service, and others that are broken in ordinary ways. They stay between
// two attempts.
const brokenStack = `
x-app: &app {image: "app:1", stop_grace_period: 1s, deploy: {restart_policy: {delay: 1h}}}
x-probe: &probe {interval: 300ms, timeout: 10s, retries: 1, start_period: 3s, start_interval: 300ms}
services:
  web: *app
  http: {<<: *app, labels: {satl.health.http: /, satl.health.port: "8080"}, healthcheck: *probe}
  port: {<<: *app, healthcheck: {<<: *probe, test: [CMD, /app, -probe, "http://localhost:8081/"]}}
  curl: {<<: *app, healthcheck: {<<: *probe, test: [CMD, curl, "http://localhost/"]}}
  shell: {<<: *app, healthcheck: {<<: *probe, test: "curl -f http://localhost/ || exit 1"}}
  crash: {<<: *app, command: [sh, -c, "echo booting; echo no DATABASE_URL >&2; exit 3"]}
  image: {<<: *app, image: "127.0.0.1:1/none:1"}
  place: {<<: *app, deploy: {placement: {constraints: [node.labels.disk==ssd]}}}
  memory: {<<: *app, command: [tail, /dev/zero], deploy: {restart_policy: {delay: 1h}, resources: {limits: {memory: 32M}}}}
`

// Each ordinary failure has its cause in the status, in the health, and in the output of waiting clients.
func TestCausesOfBrokenServices(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	causes := map[string]struct {
		kind satl.ProblemKind
		text string
	}{
		"s_http":   {satl.ProbePort, "nothing listens on 8080; the task listens on 80"},
		"s_port":   {satl.ProbePort, "nothing listens on 8081; the task listens on 80"},
		"s_curl":   {satl.ProbeCommand, "the probe needs curl, which is not in the image"},
		"s_shell":  {satl.ProbeCommand, "the probe needs curl, which is not in the image"},
		"s_crash":  {satl.Exits, "crashes with exit code 3"},
		"s_image":  {satl.ImageMissing, "image 127.0.0.1:1/none:1 is not available"},
		"s_place":  {satl.Constraint, "no node meets the constraint node.labels.disk==ssd"},
		"s_memory": {satl.OutOfMemory, "out of memory: killed at its limit of 32MiB"},
	}
	file := filepath.Join(d.Dir, "stack.yml")
	if err := os.WriteFile(file, []byte(brokenStack), 0o600); err != nil {
		t.Fatal(err)
	}
	deploy, stop := d.Background(filepath.Join(harness.Bin, "satl"), "stack", "deploy", "-q", "--detach=false", "--resolve-image", "never", "-c", file, "s")
	for name, cause := range causes {
		harness.Eventually(t, 30*time.Second, "stack deploy prints the cause of "+name, func() bool {
			out, report := deploy.String(), ":\n  cause: "+cause.text+"\n"
			// On a busy machine, the cause is printed while the task still starts.
			early := strings.Contains(out, name+" is still starting"+report) && strings.Contains(out, name+" is down, for the cause above\n")
			return early || strings.Contains(out, name+" is down"+report)
		})
	}
	for name, cause := range causes {
		if cause.kind != satl.Constraint {
			d.AwaitTask(30*time.Second, name, "a task has failed", func(x harness.Task) bool { return harness.Failed(x) || x.Status.State == "rejected" })
		}
	}
	d.AwaitTask(30*time.Second, "s_web", "the healthy task runs", func(x harness.Task) bool { return !harness.NotRunning(x) })
	if stop(); strings.Count(deploy.String(), "cause: crashes") != 1 || !strings.Contains(deploy.String(), "no DATABASE_URL") {
		t.Error("stack deploy does not print the crash once, with its log")
	}

	overview, code := d.Satl("status")
	if code != 1 || !strings.HasPrefix(overview, "1 of 9 services healthy, 8 down;") || !strings.Contains(overview, "log: no DATABASE_URL\n") {
		t.Errorf("status: exit %d\n%s", code, overview)
	}
	if out, code := d.Satl("status", "s_web"); code != 0 {
		t.Errorf("status of the healthy service: exit %d\n%s", code, out)
	}
	var status satl.Status
	if out, _ := d.Satl("status", "--format", "json"); json.Unmarshal([]byte(out), &status) != nil || len(status.Services) != len(causes)+1 {
		t.Fatalf("status as JSON: %s", out)
	}
	for _, s := range status.Services[:len(causes)] {
		want := causes[s.Name]
		if p := s.Problem; s.State != satl.Down || p == nil || p.Kind != want.kind || p.Cause != want.text || p.Advice == "" || !strings.Contains(overview, want.text) {
			t.Errorf("%s is %s with %+v, want %+v, also in\n%s", s.Name, s.State, p, want, overview)
		}
		out, code := d.Satl("health", s.Name)
		if code != 1 || !strings.Contains(out, "cause: "+want.text) || strings.Contains(out, "last failure: ") == (want.kind == satl.Constraint) {
			t.Errorf("health %s: exit %d\n%s", s.Name, code, out)
		}
		waiting, stop := d.Background("docker", "service", "scale", s.Name+"=1")
		if want.kind == satl.ImageMissing {
			want.text = "127.0.0.1:1/none:1" // the bar has the error of the pull
		}
		harness.Eventually(t, 30*time.Second, "docker prints the cause of "+s.Name, func() bool { return strings.Contains(waiting.String(), want.text) })
		stop()
	}

	// An update that repairs a service does not report the failure that it repairs.
	if out, code := d.Satl("service", "update", "-q", "--no-resolve-image", "--update-monitor", "1s", "--args", "/app", "s_crash"); code != 0 || strings.Contains(out, "cause:") {
		t.Errorf("update that repairs: exit %d\n%s", code, out)
	}
	if out, code := d.Satl("health", "s_crash"); code != 0 || !strings.Contains(out, "last failure: ") || !strings.Contains(out, "no DATABASE_URL") {
		t.Errorf("health after the repair: exit %d\n%s", code, out)
	}
	out, code := d.Satl("service", "create", "-q", "--no-resolve-image", "--restart-condition", "none", "app:1", "sh", "-c", "echo oh no; exit 4")
	if code != 1 || !strings.HasSuffix(out, ": crashes with exit code 4: oh no\n") {
		t.Errorf("create without a name: exit %d, want 1 and the cause at the end\n%s", code, out)
	}
}
