// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/rpc"
)

// TestAskHealth checks that a manager can ask a worker, at the address in the
// worker's description, and that workers may not ask.
func TestAskHealth(t *testing.T) {
	t.Parallel()
	answers := func(name string) func(*Config) {
		return func(c *Config) {
			c.Health = func(serviceID string) any { return []string{name, serviceID} }
		}
	}
	manager := startNode(t, stateDir(t), newFake(), answers("manager"))
	worker := startNode(t, stateDir(t), newFake(), answers("worker"))
	join(t, worker, manager, api.NodeRoleWorker)
	id := worker.NodeID()
	var answer []string
	eventually(t, 20*time.Second, "the worker answers", func() string {
		if err := manager.AskHealth(t.Context(), id, "web", &answer); err != nil {
			return err.Error()
		}
		return ""
	})
	if got := strings.Join(answer, " "); got != "worker web" {
		t.Errorf("unexpected answer %s", got)
	}
	if err := manager.AskHealth(t.Context(), "unknown", "web", &answer); !errdefs.IsNotFound(err) {
		t.Errorf("of no node: %v", err)
	}
	if err := worker.m().conns.CallManager(t.Context(), manager.AdvertiseAddr(), rpc.CallGetHealth, "web", &answer); err == nil {
		t.Errorf("a worker may ask, and gets %v", answer)
	}
}
