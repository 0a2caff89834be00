// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"encoding/json"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A rolling update continues when the leader is killed: it stays the same
// update, and each slot is replaced once.
func TestUpdateSurvivesLeaderKill(t *testing.T) {
	harness.Parallel(t)
	const slots = 6
	s := harness.NewSite(t, 3)
	s.Join(1, "manager")
	s.Join(2, "manager")
	d := s.Nodes[0]
	d.Docker("service", "create", "-q", "--name", "web", "--replicas", "6", "--env", "VERSION=1", "--stop-grace-period", "1s",
		"--update-parallelism", "1", "--update-monitor", "1500ms", harness.ProbePath, harness.ProbePort, "--health-interval", "1s", "app:1", "/app")
	d.Docker("service", "update", "-d", "-q", "--env-add", "VERSION=2", "web")
	// status returns the update status from any manager that answers.
	status := func() (out struct{ State, StartedAt string }) {
		for _, d := range s.Nodes {
			var svc struct {
				UpdateStatus struct{ State, StartedAt string }
			}
			if data, err := d.Get("/services/web"); err == nil && json.Unmarshal(data, &svc) == nil {
				out = svc.UpdateStatus
			}
		}
		return out
	}
	replaced := func() (n int) {
		for _, d := range s.Nodes {
			if list, err := d.TryTasks("web"); err == nil {
				return len(list) - slots
			}
		}
		return 0
	}
	harness.Eventually(t, time.Minute, "the update has replaced two tasks", func() bool { return replaced() >= 2 })
	start := status()
	leader := s.Leader(-1)
	s.Nodes[leader].Kill()
	s.Leader(leader)
	s.Nodes[leader].Start()
	harness.Eventually(t, 3*time.Minute, "the update is complete", func() bool { return status().State == "completed" })
	if now := status(); now.StartedAt != start.StartedAt || start.StartedAt == "" {
		t.Errorf("the update started at %q, and after the leader change at %q", start.StartedAt, now.StartedAt)
	}
	harness.Eventually(t, 30*time.Second, "all tasks run", func() bool { return len(s.Nodes[s.Leader(-1)].Running("web")) == slots })
	if n := replaced(); n != slots {
		t.Errorf("the update created %d tasks for %d slots: %+v", n, slots, s.Nodes[s.Leader(-1)].Tasks("web"))
	}
}
