// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// Tasks on two nodes reach each other although their probes never pass.
func TestStartingMembersReachEachOther(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	manager := s.Nodes[0]
	manager.Docker("swarm", "init")
	s.Join(1, "worker")
	manager.Docker("network", "create", "-d", "overlay", "back")
	for name, role := range map[string]string{"a": "manager", "b": "worker"} {
		manager.Docker("service", "create", "-d", "--name", "shop_"+name, "--network", "name=back,alias="+name,
			"--constraint", "node.role=="+role, "--hostname", name+"{{.Task.Slot}}", "--label", "satl.preset=production",
			"--health-cmd", "false", "--health-start-period", "30m", "app:1", "/app")
	}
	var containers [2]string
	for i, d := range s.Nodes {
		harness.Eventually(t, time.Minute, "the task has a process", func() bool {
			containers[i] = d.Docker("ps", "-q")
			return containers[i] != ""
		})
	}
	reaches := func(node int, names ...string) {
		t.Helper()
		for _, name := range names {
			harness.Eventually(t, time.Minute, name+" answers", func() bool {
				_, _, err := s.Nodes[node].Try("exec", containers[node], "timeout", "10", "wget", "-qO-", name)
				return err == nil
			})
		}
	}
	reaches(0, "b1", "b.1", "shop_b.1")
	reaches(1, "a1", "a.1", "shop_a.1")

	for _, name := range []string{"shop_a", "shop_b"} {
		manager.Docker("service", "update", "-d", "--label-add", "satl.dns.not-ready=true", name)
	}
	reaches(0, "b", "tasks.b")
	reaches(1, "a", "tasks.a")
}
