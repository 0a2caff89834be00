// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// testAliasesWithRelease checks that services share no port while a release could lead, and that as a worker it keeps them apart.
func testAliasesWithRelease(t *testing.T, release string) {
	harness.RequireTunnels(t)
	const create = "service create -d --name %s --mode global -p %s:80 app:1 /app -release %[1]s"
	s := harness.NewSite(t, 1)
	s.Programs = release
	manager, old := s.Nodes[0], s.AddNode()
	s.AddAlias(1, "10.77.0.21")
	s.AddAlias(1, "10.77.0.22")
	s.Join(1, "manager")
	(&upgrade{Site: s}).awaitNodes()
	manager.ExpectSatl(0, "", fmt.Sprintf(create, "blog", "10.77.0.21:80"))
	manager.ExpectSatl(1, "runs an earlier release", fmt.Sprintf(create, "shop", "10.77.0.22:80"))
	manager.Docker("node", "demote", harness.Node(t, old))
	manager.ExpectSatl(0, "", fmt.Sprintf(create, "shop", "10.77.0.22:80"))
	for addr, name := range map[string]string{"10.77.0.21:80": "blog", "10.77.0.22:80": "shop"} {
		answered := make(map[string]bool)
		harness.Eventually(t, time.Minute, "both tasks answer on "+addr, func() bool {
			if got, err := s.Fetch(addr + "/release"); err == nil && strings.TrimSpace(got) != name {
				t.Fatalf("%s leads to %s", addr, got)
			}
			for range 2 { // three requests in all, so that each kind reaches both tasks
				if host, err := s.Fetch(addr); err == nil {
					answered[host] = true
				}
			}
			return len(answered) == 2
		})
	}
}
