// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A replica without data stays on its node for the sake of its address, but only while it can.
func TestKeptAddressDoesNotPinAReplica(t *testing.T) {
	harness.Parallel(t)
	harness.RequireTunnels(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, worker := s.Nodes[0], s.Nodes[1]
	file := filepath.Join(t.TempDir(), "compose.yaml")
	harness.WriteFile(t, file, `
name: shop
services:
  cache:
    image: app:1
    pull_policy: never
    deploy: {update_config: {order: stop-first, monitor: 100ms}, placement: {constraints: [node.role==worker]}}
`)
	manager.ExpectSatl(0, "", "compose -f "+file+" up -d")
	var container string
	// addressOn waits for a new task on a node, and returns its address.
	addressOn := func(node *harness.Daemon) string {
		t.Helper()
		id := harness.Node(t, node)
		container = manager.AwaitTask(time.Minute, "shop_cache", "new, and on its node", func(task harness.Task) bool {
			return !harness.NotRunning(task) && task.NodeID == id && task.Status.ContainerStatus.ContainerID != container
		}).Status.ContainerStatus.ContainerID
		return node.Docker("inspect", "-f", "{{.NetworkSettings.Networks.shop_default.IPAddress}}", container)
	}
	first := addressOn(worker)
	manager.Docker("service", "update", "-q", "--constraint-rm", "node.role==worker", "--force", "shop_cache")
	if got := addressOn(worker); got != first {
		t.Errorf("after an update, the address is %s, want %s", got, first)
	}
	manager.Docker("node", "update", "--availability", "drain", harness.Node(t, worker))
	second := addressOn(manager)
	manager.Docker("node", "update", "--availability", "active", harness.Node(t, worker))
	manager.Docker("service", "update", "-q", "--constraint-add", "node.role==worker", "shop_cache")
	if got := addressOn(worker); got == second {
		t.Errorf("tasks on two nodes have had %s at the same time", got)
	}
}

const fixedProject = `
name: shop
services:
  dns:
    image: app:1
    pull_policy: never
    environment: {V: "%d"}
    networks: {default: {ipv4_address: 172.29.7.53}}
    deploy: {update_config: {monitor: 100ms}, placement: {constraints: [node.role==worker]}}
networks:
  default: {ipam: {config: [{subnet: 172.29.7.0/24}]}}
`

// The address cannot move, so the rollout waits for its node without a deadline.
func TestDeployEndsWithoutTheNodeOfItsAddress(t *testing.T) {
	harness.Parallel(t)
	harness.RequireTunnels(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, file := s.Nodes[0], filepath.Join(t.TempDir(), "compose.yaml")
	compose := "compose -f " + file + " "
	harness.WriteFile(t, file, fmt.Sprintf(fixedProject, 1))
	manager.ExpectSatl(0, "", compose+"up")
	s.Cut(1, true)
	harness.WriteFile(t, file, fmt.Sprintf(fixedProject, 2))
	manager.ExpectSatl(1, "shop_dns  failed", compose+"up")
	manager.ExpectSatl(0, "current   failed", "service versions shop_dns")
	s.Cut(1, false)
	harness.Eventually(t, 2*time.Minute, "the release completes when the node is back", func() bool {
		out, _ := manager.Satl("status", "shop")
		return strings.Contains(out, "release 2, completed")
	})
}
