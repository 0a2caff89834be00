// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"strings"
	"testing"
	"time"
)

// The daemon on the node with a task's volume is killed. The cluster does not start the task without
// its data, and says why. When the node returns, the old container, which ran on, stays.
func TestTaskReturnsToVolume(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2)
	s.join(1, "worker")
	manager, worker := s.nodes[0], s.nodes[1]
	own, away := node(t, manager), node(t, worker)
	manager.docker("node", "update", "--availability", "drain", own)
	manager.docker("service", "create", "-q", "--name", "db", "--restart-delay", "0s", "--mount", "type=volume,source=data,target=/data", "app:1", "sh", "-c",
		`trap "rmdir /data/running; exit 1" TERM; echo start >>/data/log; mkdir /data/running || echo two at a time >>/data/log; while :; do sleep 1000 & wait; done`)
	log := func() string { return worker.docker("run", "--rm", "-v", "data:/data", "app:1", "cat", "/data/log") }
	eventually(t, 30*time.Second, "the task runs on the worker", func() bool { return manager.placement("db")[away] == 1 })
	manager.docker("node", "update", "--availability", "active", own)

	waits := func(reason string) {
		t.Helper()
		eventually(t, 60*time.Second, "the task waits: "+reason, func() bool {
			return strings.Contains(manager.docker("service", "ps", "--no-trunc", "db"), reason)
		})
		if out, _ := manager.satl("health", "--no-trunc", "db"); !strings.Contains(out, reason) {
			t.Errorf("satl health does not say %q:\n%s", reason, out)
		}
		if on := manager.placement("db"); on[own] > 0 {
			t.Errorf("the task runs without its data")
		}
	}
	first := manager.running("db")[0].ID
	worker.kill()
	waits("which is down: start it. If it is lost, import a backup with `satl volume import --node NODE data FILE`, then run `docker node rm --force " + away + "`")
	worker.start()
	eventually(t, 60*time.Second, "the successor is given up", func() bool {
		return manager.placement("db")[away] == 1 && manager.docker("service", "ps", "-q", "--no-trunc", "-f", "desired-state=running", "db") == first
	})
	if got := log(); got != "start" {
		t.Errorf("what the tasks have written:\n%s", got)
	}

	manager.docker("node", "update", "--availability", "drain", away)
	waits("which is drained: activate it, or run `satl volume move data NODE`")
	manager.docker("node", "update", "--availability", "active", away)
	eventually(t, 60*time.Second, "the task runs with its data", func() bool { return log() == "start\nstart" })
}
