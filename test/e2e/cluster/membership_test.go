// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A cluster is built and taken apart with the docker CLI alone.
func TestMembership(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	a, b, c := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	if out := a.Docker("swarm", "init"); !strings.Contains(out, "swarm join --token SWMTKN-1-") || !strings.Contains(out, s.Addr(0)+":2377") {
		t.Errorf("swarm init does not print the join command: %s", out)
	}
	b.Refused("invalid join token", "swarm", "join", "--token", "nonsense", s.Addr(0)+":2377")
	s.Join(1, "worker")
	s.Join(2, "manager")
	// After an election, which a slow machine may cause, nodes are unknown at first.
	var nodes []harness.ClusterNode
	harness.Eventually(t, 30*time.Second, "three nodes are ready", func() bool {
		nodes = a.ClusterNodes()
		return len(nodes) == 3 && !slices.ContainsFunc(nodes, func(n harness.ClusterNode) bool { return n.Status != "Ready" || n.Availability != "Active" })
	})
	b.Refused("This node is not a swarm manager", "node", "ls")
	b.Refused("This node is not a swarm manager", "service", "ls")
	b.Refused("already part of a swarm", "swarm", "join", "--token", a.Docker("swarm", "join-token", "-q", "worker"), s.Addr(0)+":2377")
	if info := b.Docker("info", "--format", "{{json .Swarm}}"); !strings.Contains(info, `"ControlAvailable":false`) || !strings.Contains(info, s.Addr(0)+":2377") {
		t.Errorf("info on a worker does not name the manager: %s", info)
	}

	// Any manager accepts commands, and a service is spread over all nodes.
	c.Docker("service", "create", "-q", "--name", "web", "--replicas", "6", "app:1", "/app")
	harness.Eventually(t, 30*time.Second, "six tasks run", func() bool { return len(a.Running("web")) == 6 })
	if on := a.Placement("web"); len(on) != 3 {
		t.Errorf("tasks per node: %v, want all three nodes used", on)
	}
	c.Docker("service", "create", "-q", "--name", "every", "--mode", "global", "app:1", "/app")
	if got := a.Running("every"); len(got) != 3 {
		t.Errorf("%d tasks of a global service, want 3", len(got))
	}
	// A worker shows its own containers.
	if ps := b.Docker("ps", "--format", "{{.Names}}"); !strings.Contains(ps, "web.") {
		t.Errorf("docker ps on the worker does not list its task:\n%s", ps)
	}

	worker := harness.Node(t, b)
	a.Docker("node", "update", "--label-add", "disk=ssd", worker)
	a.Docker("service", "create", "-q", "--name", "pinned", "--constraint", "node.labels.disk==ssd", "app:1", "/app")
	if on := a.Placement("pinned"); len(on) != 1 || on[worker] != 1 {
		t.Errorf("pinned runs on %v, want %s", on, worker)
	}
	a.Docker("node", "update", "--availability", "drain", worker)
	harness.Eventually(t, 30*time.Second, "the drained node has no task", func() bool {
		return len(a.Running("web")) == 6 && a.Placement("web")[worker] == 0 && a.Placement("every")[worker] == 0
	})
	a.Docker("node", "update", "--availability", "active", worker)

	// Promote the worker and demote it again.
	a.Docker("node", "promote", worker)
	harness.Eventually(t, 30*time.Second, "the promoted node is a manager", func() bool { _, _, err := b.Try("node", "ls"); return err == nil })
	b.Docker("service", "scale", "-d", "web=4")
	harness.Eventually(t, 30*time.Second, "the new manager's scaling takes effect", func() bool { return len(a.Running("web")) == 4 })
	a.Docker("node", "demote", worker)
	start := time.Now()
	harness.Eventually(t, 30*time.Second, "the demoted node is a worker", func() bool {
		data, err := b.Get("/info")
		return err == nil && strings.Contains(string(data), `"ControlAvailable":false`)
	})
	t.Logf("the node was a worker %v after its demotion", time.Since(start))

	// The worker leaves, is Down for the others, and is then removed.
	b.Docker("swarm", "leave")
	b.Refused(`Use "docker swarm init" or "docker swarm join"`, "node", "ls")
	if state := b.Docker("info", "--format", "{{.Swarm.LocalNodeState}}"); state != "inactive" {
		t.Errorf("the node that left is %s, want inactive", state)
	}
	harness.Eventually(t, 20*time.Second, "the containers of the node that left are stopped", func() bool { return b.Docker("ps", "-q") == "" })
	harness.Eventually(t, 30*time.Second, "the node that left is Down", func() bool {
		return slices.ContainsFunc(a.ClusterNodes(), func(n harness.ClusterNode) bool { return n.ID == worker && n.Status == "Down" })
	})
	a.Docker("node", "rm", worker)
	harness.Eventually(t, 30*time.Second, "the tasks of the removed node are replaced", func() bool { return len(a.Running("web")) == 4 })
	b.Docker("swarm", "init", "--advertise-addr", s.Addr(1), "--default-addr-pool", "10.66.0.0/16", "--default-addr-pool-mask-length", "26")
	b.Refused("already part of a swarm", "swarm", "init")
	b.Docker("network", "create", "-d", "overlay", "own")
	harness.Eventually(t, 10*time.Second, "the new cluster's network has a subnet of its pool", func() bool {
		return strings.HasSuffix(b.Docker("network", "inspect", "--format", "{{range .IPAM.Config}}{{.Subnet}}{{end}}", "own"), "/26")
	})
	c.Refused("participating as a manager", "swarm", "leave")
	c.Docker("swarm", "leave", "--force")
	harness.Eventually(t, 30*time.Second, "the last manager accepts changes", func() bool {
		out, _, err := a.Try("service", "create", "-d", "--name", "last", "app:1", "/app")
		return err == nil && out != ""
	})
}
