// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

var runSevenManagers = flag.Bool("seven", false, "also run TestSevenManagers, which takes half a minute of two processors")

// A cluster of seven managers, the most there can be, survives the loss of
// three at once, including the leader, and takes them back.
func TestSevenManagers(t *testing.T) {
	if !*runSevenManagers {
		t.Skip("SKIPPED: runs in `make soak`; TestPartition covers five managers")
	}
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 7)
	for i := 1; i < 7; i++ {
		s.Join(i, "manager")
	}
	s.Nodes[0].Docker("service", "create", "-q", "-d", "--no-resolve-image", "--name", "web", "--mode", "global", "-p", "8080:80", "app:1")
	// answers waits until want different tasks have answered through a node.
	answers := func(i, want int) {
		t.Helper()
		seen := map[string]bool{}
		harness.Eventually(t, time.Minute, fmt.Sprintf("%[2]d tasks answer through node %[1]d", i, want), func() bool {
			if name, err := s.Fetch(s.Addr(i) + ":8080"); err == nil {
				seen[name] = true
			}
			return len(seen) >= want
		})
	}
	for i := range 7 {
		answers(i, 7)
	}
	first := s.Leader(-1)
	lost := []int{first, (first + 1) % 7, (first + 2) % 7}
	for _, i := range lost {
		s.Nodes[i].Kill()
	}
	next := s.Leader(first)
	s.Nodes[next].Docker("service", "update", "-q", "-d", "--label-add", "a=b", "web")
	for _, i := range lost {
		s.Nodes[i].Start()
	}
	harness.Eventually(t, time.Minute, "all seven managers are reachable", func() bool {
		reachable := 0
		for _, n := range s.Nodes[next].ClusterNodes() {
			if n.Status == "Ready" && n.ManagerStatus != "" && n.ManagerStatus != "Unreachable" {
				reachable++
			}
		}
		return reachable == 7
	})
	answers(first, 7)
	if got := len(s.Nodes[next].Tasks("web")); got != 7 {
		t.Errorf("web has had %d tasks, want the first 7", got)
	}
}
