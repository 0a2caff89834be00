// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// An update waits for a node that is slow to change its pools: that node still sends its
// connections to the old task, and does not know the new one.
func TestUpdateWaitsForStalledNode(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 2, "--node-health-interval", "1h")
	a, slow := s.Nodes[0], s.Nodes[1]
	s.Join(1, "worker")
	a.CreateChecked("web", "--constraint", "node.role==manager", "--update-order", "start-first", "-p", "8080:80")
	harness.Eventually(t, 60*time.Second, "the task answers through the worker", func() bool { _, err := s.Fetch(s.Addr(1) + ":8080"); return err == nil })
	old := a.OnlyContainer("web")
	load := s.StartLoad(8080, 30*time.Second)

	if err := slow.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	a.Docker("service", "update", "-d", "--force", "web")
	var next string
	harness.Eventually(t, 30*time.Second, "the new task is healthy", func() bool {
		for id := range strings.FieldsSeq(a.Docker("ps", "-q", "--no-trunc", "--filter", "health=healthy")) {
			if id != old.ID {
				next = id
			}
		}
		return next != ""
	})
	for range 2 { // longer than an idle task needs to stop
		c, _ := a.FindContainer(next)
		awaitNextProbe(a, c)
	}
	if err := slow.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, 60*time.Second, "the old task has ended", func() bool { return !strings.Contains(a.Docker("ps", "-q", "--no-trunc"), old.ID) })
	load.Stop()
	load.Wg.Wait()
	for i, report := range load.Reports {
		if len(report.Bodies) != 2 || len(report.Failures) > 0 {
			t.Errorf("node %d: %v; want answers of both tasks, and no failure", i, report)
		}
	}
}
