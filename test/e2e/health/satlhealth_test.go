// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
)

// health returns the service's health as `satl health` reports it.
func health(d *harness.Daemon, service string) (h satl.Health) {
	d.T.Helper()
	out, _, _ := d.Client(filepath.Join(harness.Bin, "satl"), nil, "health", "--format", "json", service)
	if err := json.Unmarshal([]byte(out), &h); err != nil {
		d.T.Fatalf("health of %s: %v: %s", service, err, out)
	}
	return h
}

// TestHealthCommands covers satl's health commands, with a service that is
// probed over HTTP and leaves traffic long before it is replaced.
func TestHealthCommands(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	port := d.Port(0)
	url := fmt.Sprintf("http://127.0.0.1:%d/", port)
	spec := []string{"--name", "web", "--replicas", "2", "-p", fmt.Sprintf("%d:80", port), "--health-http", "/health",
		"--health-interval", "1s", "--health-timeout", "5s", "--health-retries", "2", "--health-replace-after", "600", "--restart-max-attempts", "3"}

	out, code := d.Satl(append(append([]string{"health", "explain"}, spec...), "app:1")...)
	if code != 0 || !strings.Contains(out, "3 x (1 + 5) + 5 = 23 s") || !strings.Contains(out, "GET /health on port 80, 200-399 passes") {
		t.Errorf("health explain before the service exists: exit %d, want 0 and its worst case\n%s", code, out)
	}
	out, code = d.Satl(append(append([]string{"service", "create", "-q", "--no-resolve-image", "--wait-timeout", "60s"}, spec...), "app:1")...)
	if code != 0 {
		t.Fatalf("service create: exit %d, want 0\n%s", code, out)
	}
	out, code = d.Satl("health", "explain", "web")
	if code != 0 || !strings.Contains(out, "3 x (1 + 5) + 5 = 23 s") {
		t.Errorf("health explain web: exit %d, want 0 and its worst case\n%s", code, out)
	}
	out, code = d.Satl("service", "inspect", "--pretty", "web")
	if code != 0 || !strings.Contains(out, "Worst case out of the pool: 3 x (1 + 5) + 5 = 23 s") || !strings.Contains(out, "0 of 3 attempts used") {
		t.Errorf("service inspect --pretty: exit %d, want 0, worst case and budget\n%s", code, out)
	}
	out, code = d.Satl("health", "web")
	if code != 0 || !strings.Contains(out, "web: 2 of 2 tasks serving") || strings.Count(out, "healthy ") != 2 || !strings.Contains(out, "passed ") {
		t.Errorf("health web: exit %d, want 0 and two healthy tasks\n%s", code, out)
	}
	for _, task := range health(d, "web").Tasks {
		if !task.Serving || !task.Ready || task.Verdict != "healthy" || task.UnrouteAfter != 2 || task.ReplaceAfter != 600 || len(task.Log) == 0 {
			t.Errorf("task is %+v, want it healthy, ready and serving", task)
		}
	}

	hosts := func() map[string]bool {
		seen := map[string]bool{}
		for range 6 {
			if body, err := harness.Fetch(url); err == nil {
				seen[body] = true
			}
		}
		return seen
	}
	container := func(slot int) string {
		for _, x := range d.Running("web") {
			if x.Slot == slot {
				return x.Status.ContainerStatus.ContainerID
			}
		}
		t.Fatalf("no task runs in slot %d", slot)
		return ""
	}
	first, second := container(1), container(2)
	awaitOnly := func(what, id string) {
		t.Helper()
		harness.Eventually(t, 10*time.Second, what, func() bool { seen := hosts(); return len(seen) == 1 && seen[id[:12]] })
	}
	awaitBoth := func(what string) {
		t.Helper()
		harness.Eventually(t, 10*time.Second, what, func() bool { return len(hosts()) == 2 && health(d, "web").Serving == 2 })
	}
	awaitReason := func(what, says string) {
		t.Helper()
		harness.Eventually(t, 10*time.Second, what, func() bool {
			h := health(d, "web")
			return h.Serving == 1 && strings.Contains(fmt.Sprint(h.Tasks), says)
		})
	}

	// An operator withdraws a task.
	if out, code = d.Satl("unready", "web.1"); code != 0 || strings.TrimSpace(out) != "web.1" {
		t.Fatalf("unready: exit %d, %s", code, out)
	}
	awaitOnly("only web.2 serves", second)
	awaitReason("health says why web.1 is withdrawn", "not ready")
	if out, code = d.Satl("health", "web"); code != 1 || !strings.Contains(out, "web: 1 of 2 tasks serving") {
		t.Errorf("health with web.1 unready: exit %d, want 1 and 1 of 2 serving\n%s", code, out)
	}
	d.Satl("ready", "web.1")
	awaitBoth("web.1 is back")

	// An unhealthy task leaves traffic and returns without being replaced.
	d.Docker("exec", second, "touch", "/tmp/bad")
	awaitOnly("only the healthy task serves", first)
	awaitReason("health says why web.2 is withdrawn", "unhealthy")
	d.Docker("exec", second, "rm", "/tmp/bad")
	awaitBoth("web.2 is back")
	if container(1) != first || container(2) != second {
		t.Error("a task was replaced, want both to recover")
	}

	// A service does not fail open when an operator withdraws the node.
	if out, code = d.Satl("service", "update", "-q", "-d", "--fail-open", "web"); code != 0 {
		t.Fatalf("service update: exit %d, want 0: %s", code, out)
	}
	node := strings.TrimSpace(d.Docker("info", "--format", "{{.Swarm.NodeID}}"))
	if out, code = d.Satl("unready", "--node", node[:8]); code != 0 {
		t.Fatalf("unready: exit %d, %s", code, out)
	}
	harness.Eventually(t, 10*time.Second, "no task serves", func() bool { return len(hosts()) == 0 && health(d, "web").Serving == 0 })
	d.Satl("ready", node)
	awaitBoth("both tasks serve again")
	if out, code = d.Satl("unready", "missing"); code != 1 || !strings.Contains(out, "no such task or node: missing") {
		t.Errorf("unready of an unknown name: exit %d, want 1 and the reason: %s", code, out)
	}
	out, code = d.Satl("service", "versions", "web")
	if code != 0 || !strings.Contains(out, "current") || !strings.Contains(out, "app:1") {
		t.Errorf("service versions: exit %d, want 0 and the current version\n%s", code, out)
	}
}
