// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// The node that has both replicas of a slowly starting service is drained under load, and no
// request fails (docs/guides/operations.md).
func TestNodeDrain(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, worker := s.Nodes[0], s.Nodes[1]
	own, away := harness.Node(t, manager), harness.Node(t, worker)
	manager.Docker("node", "update", "--availability", "pause", own)
	manager.Docker("service", "create", "-q", "--no-resolve-image", "--name", "web", "--replicas", "2", "-p", "8080:80", "--update-monitor", "1s",
		"--health-cmd", "/app -probe http://127.0.0.1/health", "--health-interval", "1s", "--health-timeout", "30s", "--health-start-period", "5m",
		"--health-start-interval", "500ms", "app:1", "/app", "-delay", "3s")
	manager.Docker("node", "update", "--availability", "active", own)
	for i := range s.Nodes {
		harness.Eventually(t, 30*time.Second, "the service answers through each node", func() bool { _, err := s.Fetch(s.Addr(i) + ":8080"); return err == nil })
	}

	load := s.StartLoad(8080, 5*time.Second)
	out, code := manager.Satl("node", "drain", away)
	left := worker.Docker("ps", "-q")
	t.Log(out)
	if code != 0 || !strings.Contains(out, "web.2: moving") || !strings.Contains(out, "is drained: the machine can be stopped\n") {
		t.Errorf("satl node drain exits with %d:\n%s", code, out)
	}
	if left != "" {
		t.Errorf("containers still run on the drained node:\n%s", left)
	}
	if on := manager.Placement("web"); on[own] != 2 {
		t.Errorf("tasks run on %v, want both on %s", on, own)
	}
	if failed, _ := load.Finish(); len(failed) > 0 {
		t.Errorf("%d requests failed, the first one: %+v", len(failed), failed[0])
	}

	// No node is left for the tasks, so only the deadline ends this drain.
	out, code = manager.Satl("node", "drain", "--deadline", "2s", own)
	t.Log(out)
	if code != 0 || !strings.Contains(out, "WARNING: web.1 does not run yet") || !strings.Contains(out, "no majority without it") {
		t.Errorf("satl node drain with a deadline exits with %d:\n%s", code, out)
	}
	const undo = "--label-rm satl.drain.deadline"
	if strings.Contains(out, undo) {
		t.Errorf("a deadline that keeps quorums has a warning:\n%s", out)
	}
	if out, code = manager.Satl("node", "drain", "--deadline", "0s", own); code != 0 || !strings.Contains(out, undo) {
		t.Errorf("satl node drain --deadline 0s exits with %d, and must say how to undo it:\n%s", code, out)
	}
}
