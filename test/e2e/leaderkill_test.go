// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"encoding/json"
	"testing"
	"time"
)

// A rolling update continues when the leader is killed: it stays the same
// update, and each slot is replaced once.
func TestUpdateSurvivesLeaderKill(t *testing.T) {
	t.Parallel()
	const slots = 6
	s := newSite(t, 3)
	s.join(1, "manager")
	s.join(2, "manager")
	d := s.nodes[0]
	d.docker("service", "create", "-q", "--name", "web", "--replicas", "6", "--env", "VERSION=1", "--stop-grace-period", "1s",
		"--update-parallelism", "1", "--update-monitor", "1500ms", probePath, probePort, "--health-interval", "1s", "app:1", "/app")
	d.docker("service", "update", "-d", "-q", "--env-add", "VERSION=2", "web")
	// status returns the update status from any manager that answers.
	status := func() (out struct{ State, StartedAt string }) {
		for _, d := range s.nodes {
			var svc struct {
				UpdateStatus struct{ State, StartedAt string }
			}
			if data, err := d.get("/services/web"); err == nil && json.Unmarshal(data, &svc) == nil {
				out = svc.UpdateStatus
			}
		}
		return out
	}
	replaced := func() (n int) {
		for _, d := range s.nodes {
			if list, err := d.tryTasks("web"); err == nil {
				return len(list) - slots
			}
		}
		return 0
	}
	eventually(t, time.Minute, "the update has replaced two tasks", func() bool { return replaced() >= 2 })
	start := status()
	leader := s.leader(-1)
	s.nodes[leader].kill()
	s.leader(leader)
	s.nodes[leader].start()
	eventually(t, 3*time.Minute, "the update is complete", func() bool { return status().State == "completed" })
	if now := status(); now.StartedAt != start.StartedAt || start.StartedAt == "" {
		t.Errorf("the update started at %q, and after the leader change at %q", start.StartedAt, now.StartedAt)
	}
	eventually(t, 30*time.Second, "all tasks run", func() bool { return len(s.nodes[s.leader(-1)].running("web")) == slots })
	if n := replaced(); n != slots {
		t.Errorf("the update created %d tasks for %d slots: %+v", n, slots, s.nodes[s.leader(-1)].tasks("web"))
	}
}
