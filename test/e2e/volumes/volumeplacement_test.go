// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// The daemon on the node with a task's volume is killed. The cluster does not start the task without
// its data, and says why. When the node returns, the old container, which ran on, stays.
func TestTaskReturnsToVolume(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, worker := s.Nodes[0], s.Nodes[1]
	own, away := harness.Node(t, manager), harness.Node(t, worker)
	manager.Docker("node", "update", "--availability", "drain", own)
	manager.Docker("service", "create", "-q", "--name", "db", "--restart-delay", "0s", "--mount", "type=volume,source=data,target=/data", "app:1", "sh", "-c",
		`trap "rmdir /data/running; exit 1" TERM; echo start >>/data/log; mkdir /data/running || echo two at a time >>/data/log; while :; do sleep 1000 & wait; done`)
	log := func() string { return worker.Docker("run", "--rm", "-v", "data:/data", "app:1", "cat", "/data/log") }
	harness.Eventually(t, 30*time.Second, "the task runs on the worker", func() bool { return manager.Placement("db")[away] == 1 })
	manager.Docker("node", "update", "--availability", "active", own)

	waits := func(reason string) {
		t.Helper()
		harness.Eventually(t, 60*time.Second, "the task waits: "+reason, func() bool {
			return strings.Contains(manager.Docker("service", "ps", "--no-trunc", "db"), reason)
		})
		if out, _ := manager.Satl("health", "--no-trunc", "db"); !strings.Contains(out, reason) {
			t.Errorf("satl health does not say %q:\n%s", reason, out)
		}
		if on := manager.Placement("db"); on[own] > 0 {
			t.Errorf("the task runs without its data")
		}
	}
	first := manager.Running("db")[0].ID
	worker.Kill()
	waits("which is down: start it. If it is lost, import a backup with `satl volume import --node NODE data FILE`, then run `docker node rm --force " + away + "`")
	worker.Start()
	harness.Eventually(t, 60*time.Second, "the successor is given up", func() bool {
		return manager.Placement("db")[away] == 1 && manager.Docker("service", "ps", "-q", "--no-trunc", "-f", "desired-state=running", "db") == first
	})
	if got := log(); got != "start" {
		t.Errorf("what the tasks have written:\n%s", got)
	}

	manager.Docker("node", "update", "--availability", "drain", away)
	waits("which is drained: activate it, or run `satl volume move data NODE`")
	manager.Docker("node", "update", "--availability", "active", away)
	harness.Eventually(t, 60*time.Second, "the task runs with its data", func() bool { return log() == "start\nstart" })
}
