// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
)

// A node that stops answering gets no traffic after two missed polls, is Down
// after about 15 s, and its tasks are replaced elsewhere. Its own containers
// keep running and are still probed. When the node is back, its surplus task is
// stopped.
func TestSilentNode(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 3, "--node-health-interval", "500ms", "--node-health-timeout", "500ms")
	a, c := s.Nodes[0], s.Nodes[2]
	s.Join(1, "worker")
	s.Join(2, "worker")
	a.Docker("service", "create", "-q", "--name", "web", "--replicas", "3", "-p", "8080:80",
		harness.ProbePath, harness.ProbePort, "--health-interval", "500ms", "--health-timeout", "10s", "--health-retries", "1", "--health-start-period", "1m", "--stop-grace-period", "1s",
		"--update-monitor", "500ms", "app:1", "/app")
	addr := s.Addr(0) + ":8080"
	harness.Eventually(t, 30*time.Second, "all three tasks answer", func() bool { return len(s.CountAnswers(addr, 9)) == 3 })
	silent := harness.Node(t, c)
	lost := c.Docker("ps", "-q", "--filter", "name=web")

	// Only the node of a task shows its health; the store does not hold it.
	if out := c.Docker("inspect", "--format", "{{.State.Health.Status}}", lost); out != "healthy" {
		t.Errorf("health on the task's own node is %q, want healthy", out)
	}
	a.Refused("No such", "inspect", lost)
	if _, body := a.Call("GET", "/tasks", nil); strings.Contains(string(body), `"Health":`) {
		t.Errorf("the task list contains health: %s", body)
	}

	cut := time.Now()
	s.Cut(2, true)
	harness.Eventually(t, 10*time.Second, "the silent node gets no traffic", func() bool {
		seen := s.CountAnswers(addr, 6)
		return len(seen) == 2 && seen[lost] == 0
	})
	t.Logf("out of the pool %v after the cut", time.Since(cut))
	status := func() string {
		i := slices.IndexFunc(a.ClusterNodes(), func(n harness.ClusterNode) bool { return n.ID == silent })
		return a.ClusterNodes()[i].Status
	}
	if out, _ := a.Satl("health", "web"); status() != "Down" && !strings.Contains(out, "node does not answer") {
		t.Errorf("the node is not Down, and satl health does not say that it does not answer:\n%s", out)
	}
	harness.Eventually(t, 40*time.Second, "the silent node is Down", func() bool { return status() == "Down" })
	t.Logf("Down %v after the cut", time.Since(cut))
	harness.Eventually(t, 30*time.Second, "the silent node's task is replaced", func() bool { on := a.Placement("web"); return on[silent] == 0 && len(a.Running("web")) == 3 })
	harness.Eventually(t, 15*time.Second, "the new task answers", func() bool { return len(s.CountAnswers(addr, 9)) == 3 })
	if out := c.Docker("ps", "--format", "{{.ID}} {{.Status}}"); !strings.Contains(out, lost) || !strings.Contains(out, "(healthy)") {
		t.Errorf("containers on the silent node: %q, want the old task healthy", out)
	}

	s.Cut(2, false)
	harness.Eventually(t, 60*time.Second, "the surplus task is stopped", func() bool { return !strings.Contains(c.Docker("ps", "-q"), lost) })
	harness.Eventually(t, 30*time.Second, "the node is Ready", func() bool { return status() == "Ready" })
	if n := len(a.Running("web")); n != 3 {
		t.Errorf("%d tasks run, want 3", n)
	}
}

// A leader that restarts has only the store's word for the tasks of other nodes, and one of these may be gone.
func TestStatusAfterTheLeaderRestarts(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	a := s.Nodes[0]
	s.Join(1, "worker")
	s.Join(2, "worker")
	a.Docker("service", "create", "-q", "--name", "web", "--mode", "global", "--constraint", "node.role==worker", "--stop-grace-period", "1s", "app:1", "/app")
	a.Kill()
	s.PowerOff(2)
	a.Start()
	harness.Eventually(t, time.Minute, "only the task of the remaining worker serves", func() bool {
		code, body := a.Call("GET", "/satl/v1/status", nil)
		var status satl.Status
		if code != http.StatusOK || json.Unmarshal(body, &status) != nil || !status.Leaderless.IsZero() {
			return false
		}
		if status.Services[0].Serving > 1 {
			t.Fatalf("the task of the lost node counts as serving: %s", body)
		}
		return status.Services[0].Serving == 1
	})
}

// With node_health.enabled = false, unhealthy tasks on other nodes get traffic too, and
// satl health and info say so. Withdrawal by an operator still works.
func TestGatingOff(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 2, "--node-health-enabled=false")
	a, b := s.Nodes[0], s.Nodes[1]
	s.Join(1, "worker")
	worker := harness.Node(t, b)
	a.CreateProbed("web", "http=/health http.port=80 replace-after=10m", append(harness.Publishes(8080), "--mode", "global", "--health-retries", "1")...)
	addr := s.Addr(0) + ":8080"
	harness.Eventually(t, 30*time.Second, "both tasks answer", func() bool { return len(s.CountAnswers(addr, 6)) == 2 })
	container := b.Docker("ps", "-q", "--filter", "name=web")
	b.MakeUnhealthy(container)
	harness.Eventually(t, 20*time.Second, "the worker's task is unhealthy on its node", func() bool {
		return b.Docker("inspect", "--format", "{{.State.Health.Status}}", container) == "unhealthy"
	})
	if seen := s.CountAnswers(addr, 8); seen[container] != 4 {
		t.Errorf("8 requests were answered by %v, want 4 answers of the unhealthy task", seen)
	}
	out, code := a.Satl("health", "web")
	if code != 0 || !strings.Contains(out, "web: 2 of 2 tasks serving") || !strings.Contains(out, "unknown (gating off)") {
		t.Errorf("satl health: exit %d, want 0 and 2 of 2 serving with gating off\n%s", code, out)
	}
	if info, err := a.Get("/info"); err != nil || !strings.Contains(string(info), "node_health.enabled = false") {
		t.Errorf("info does not show that gating is off: %v\n%s", err, info)
	}
	a.Satl("unready", "--node", worker)
	harness.Eventually(t, 10*time.Second, "the withdrawn node gets no traffic", func() bool {
		seen := s.CountAnswers(addr, 6)
		return len(seen) == 1 && seen[container] == 0 && !strings.Contains(fmt.Sprint(seen), "error")
	})
}
