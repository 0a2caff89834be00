// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"flag"
	"maps"
	"slices"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

var runRebalance = flag.Bool("rebalance", false, "also run TestRebalance, which takes two minutes, mostly of waiting")

// Tasks return to a node under load, and no request fails (docs/reference/scheduling.md).
func TestRebalance(t *testing.T) {
	if !*runRebalance {
		t.Skip("SKIPPED: runs in `make soak`; package orchestrator simulates it")
	}
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, away := s.Nodes[0], harness.Node(t, s.Nodes[1])
	manager.Docker("node", "update", "--availability", "drain", away)
	manager.Docker("service", "create", "-q", "--no-resolve-image", "--name", "web", "--replicas", "4", "-p", "8080:80", "--label", "satl.rebalance=true",
		"--health-cmd", "/app -probe http://127.0.0.1/health", "--health-interval", "1s", "--health-timeout", "30s", "--update-monitor", "2s", "app:1", "/app")
	load := s.StartLoad(8080, 5*time.Second)
	manager.Docker("node", "update", "--availability", "active", away)
	harness.Eventually(t, 5*time.Minute, "two tasks run on each node", func() bool {
		on := manager.Placement("web")
		return len(on) == 2 && slices.Max(slices.Collect(maps.Values(on))) == 2
	})
	time.Sleep(5 * time.Second) // with the last old task stopped, requests still have to succeed
	if up, _ := load.Finish(); len(up) > 0 {
		t.Errorf("%d requests failed while tasks moved, the first one: %+v", len(up), up[0])
	}
}
