// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// theWay is in each refusal of a release that is too old.
const theWay = "before 0.7.0: upgrade all nodes to 0.7.0 first, or stop all daemons and upgrade them together"

// allTogether first tries to upgrade a manager and a worker alone, and takes them back. It then upgrades all nodes at once.
func (u *upgrade) allTogether() {
	for _, d := range []*harness.Daemon{u.Nodes[0], u.Nodes[len(u.Nodes)-1]} {
		expectRefusedStart(d, "validate") // as a package does before it restarts the daemon
		d.Term()
		expectRefusedStart(d)
		d.Start()
		u.awaitNodes()
	}
	for i := range u.Nodes {
		u.installAndStop(i)
	}
	for _, d := range u.Nodes {
		d.Start()
	}
	u.awaitNodes()
	for i := range u.Nodes {
		u.checkAdopted(i)
	}
	u.checkCluster("together")
}

// expectRefusedStart runs today's satld with the flags of a daemon.
func expectRefusedStart(d *harness.Daemon, command ...string) {
	d.T.Helper()
	ctx, cancel := context.WithTimeout(d.T.Context(), time.Minute)
	defer cancel()
	argv := append(append(d.InNamespace(filepath.Join(harness.Bin, "satld")), command...), d.Flags()...)
	out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput() //nolint:gosec // the program under test
	if err == nil || !strings.Contains(string(out), theWay) {
		d.T.Fatalf("satld %s: %v\n%s", command, err, out)
	}
}

// withLateNodes stops all daemons, but upgrades only two of three managers. The other nodes return with the release.
func (u *upgrade) withLateNodes() {
	const upgraded = 2
	for _, d := range u.Nodes[upgraded:] {
		d.Term()
	}
	for i := range upgraded {
		u.installAndStop(i)
	}
	for _, d := range u.Nodes[:upgraded] {
		d.Start()
	}
	u.Leader(-1)
	for _, d := range u.Nodes[upgraded:] {
		d.Start()
	}
	awaitRefusals(u.Nodes[0], len(u.Nodes)-upgraded)

	// The old manager neither keeps an upgraded one from starting, nor comes to lead.
	leader := u.Nodes[u.Leader(-1)]
	leader.Term()
	time.Sleep(5 * time.Second)
	leader.Start()
	if now := u.Leader(-1); now >= upgraded {
		u.T.Fatalf("node %d leads with the old release", now)
	}
	awaitRefusals(u.Nodes[0], len(u.Nodes)-upgraded)
	time.Sleep(40 * time.Second) // a silent node would be down, and its tasks replaced
	if out := u.Nodes[0].Docker("node", "ls", "--format", "{{.Status}}"); strings.Count(out, "Unknown") != len(u.Nodes)-upgraded {
		u.T.Fatalf("the nodes are:\n%s", out)
	}

	for i := upgraded; i < len(u.Nodes); i++ {
		u.installAndStop(i)
		u.Nodes[i].Start()
	}
	u.awaitNodes()
	for i := range u.Nodes {
		u.checkAdopted(i)
	}
	u.checkCluster("late")
}

// awaitRefusals waits until a manager's status names the way for so many nodes.
func awaitRefusals(manager *harness.Daemon, nodes int) {
	manager.T.Helper()
	harness.Eventually(manager.T, time.Minute, "the status names the refused nodes", func() bool {
		out, _ := manager.Satl("status")
		return strings.Count(strings.Join(strings.Fields(out), " "), theWay) == nodes
	})
}

// testJoinsAreRefused joins a new node to a cluster of the release, and then the other way round.
func testJoinsAreRefused(t *testing.T, release string) {
	s := harness.NewSite(t, 1)
	s.Programs = release
	current, old := s.Nodes[0], s.AddNode()
	current.Refused(theWay, "swarm", "join", "--token", old.Docker("swarm", "join-token", "-q", "worker"), s.Addr(1)+":2377")

	late := s.AddNode()
	if _, _, err := late.Try("swarm", "join", "--token", current.Docker("swarm", "join-token", "-q", "worker"), s.Addr(0)+":2377"); err == nil {
		t.Error("the release has joined")
	}
	awaitRefusals(current, 1)
	late.Term()
	late.Programs = ""
	late.Start()
	harness.Eventually(t, time.Minute, "the upgraded node is ready", func() bool {
		return strings.Count(current.Docker("node", "ls", "--format", "{{.Status}}"), "Ready") == 2
	})
}
