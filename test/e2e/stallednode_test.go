// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"
)

// An update waits for a node that is slow to change its pools: that node still sends its
// connections to the old task, and does not know the new one.
func TestUpdateWaitsForStalledNode(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, "--node-health-interval", "1h")
	a, slow := s.nodes[0], s.nodes[1]
	s.join(1, "worker")
	a.createChecked("web", "--constraint", "node.role==manager", "--update-order", "start-first", "-p", "8080:80")
	eventually(t, 60*time.Second, "the task answers through the worker", func() bool { _, err := s.fetch(s.addr(1) + ":8080"); return err == nil })
	old := a.onlyContainer("web")
	load := s.startLoad(8080, 30*time.Second)

	if err := slow.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	a.docker("service", "update", "-d", "--force", "web")
	var next string
	eventually(t, 30*time.Second, "the new task is healthy", func() bool {
		for id := range strings.FieldsSeq(a.docker("ps", "-q", "--no-trunc", "--filter", "health=healthy")) {
			if id != old.ID {
				next = id
			}
		}
		return next != ""
	})
	for range 2 { // longer than an idle task needs to stop
		c, _ := a.findContainer(next)
		a.awaitNextProbe(c)
	}
	if err := slow.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	eventually(t, 60*time.Second, "the old task has ended", func() bool { return !strings.Contains(a.docker("ps", "-q", "--no-trunc"), old.ID) })
	load.stop()
	load.wg.Wait()
	for i, report := range load.reports {
		if len(report.Bodies) != 2 || len(report.Failures) > 0 {
			t.Errorf("node %d: %v; want answers of both tasks, and no failure", i, report)
		}
	}
}
