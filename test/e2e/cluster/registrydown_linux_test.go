// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: its registry needs Site.Serve, which listens in a network namespace.

package cluster

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// While the registry is down, a task moves to a node that gets its image from a worker.
func TestImageFromWorker(t *testing.T) {
	harness.Parallel(t)
	s := &chaosSite{Site: harness.NewSite(t, 2, "--insecure-registries", harness.SiteRegistry)}
	s.Join(1, "worker")
	var down atomic.Bool
	registry := s.registry(0)
	s.Serve("tcp", harness.SiteRegistry, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			panic(http.ErrAbortHandler)
		}
		registry.ServeHTTP(w, r)
	}))
	manager := s.Nodes[0]
	manager.Docker("service", "create", "-q", "--name", "shop", "--constraint", "node.role==worker", "--stop-grace-period", "1s",
		"--update-monitor", "1ms", harness.SiteRegistry+"/app:v")
	down.Store(true)
	manager.Docker("service", "update", "-d", "-q", "--constraint-rm", "node.role==worker", "--constraint-add", "node.role==manager", "shop")
	manager.AwaitUpdate(time.Minute, "shop", "completed")
	if out := manager.Docker("ps", "--format", "{{.Names}}"); !strings.HasPrefix(out, "shop.1.") {
		t.Errorf("the manager runs %q", out)
	}
}
