// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: builds a second network with ip(8).

package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const publicNetwork = "10.76.0."

// newPrivateSite returns a manager and a worker that have joined over eth0. Their default routes are on eth1,
// where they reach each other too.
func newPrivateSite(t *testing.T) webSite {
	t.Helper()
	s := newWebSite(t, []string{"worker"})
	s.In(s.NodeNS(0), "link", "add", "eth1", "type", "veth", "peer", "name", "eth1", "netns", s.NodeNS(1))
	for i := range s.Nodes {
		s.In(s.NodeNS(i), "link", "set", "eth1", "up")
		s.In(s.NodeNS(i), "addr", "add", fmt.Sprint(publicNetwork, i+1, "/24"), "dev", "eth1")
		s.In(s.NodeNS(i), "route", "del", "default")
		s.In(s.NodeNS(i), "route", "add", "default", "via", publicNetwork+"254", "metric", "100")
	}
	return s
}

func (s webSite) checkNeverPublic() {
	s.T.Helper()
	for i, d := range s.Nodes {
		advertised := d.Docker("info", "--format", "{{.Swarm.NodeAddr}}")
		if strings.HasPrefix(advertised, publicNetwork) || strings.Contains(d.FullLog(), "to="+publicNetwork) {
			s.T.Fatalf("node %d has moved to the public network, and advertises %s", i, advertised)
		}
	}
}

func TestPrivateLinksGoDown(t *testing.T) {
	harness.Parallel(t)
	s := newPrivateSite(t)
	for i := range s.Nodes {
		s.In(s.NodeNS(i), "link", "set", "eth0", "down")
	}
	harness.Eventually(t, 2*time.Minute, "the worker is down", func() bool {
		s.checkNeverPublic()
		state, _, err := s.Nodes[0].Try("node", "inspect", "--format", "{{.Status.State}}", "n1")
		return err == nil && state == "down\n"
	})
	for _, d := range s.Nodes {
		d.Term()
		d.Start()
	}
	s.checkNeverPublic()
	for i := range s.Nodes {
		s.In(s.NodeNS(i), "link", "set", "eth0", "up")
	}
	s.awaitWhole()
	s.checkNeverPublic()
}

func TestPrivateLeaseEnds(t *testing.T) {
	harness.Parallel(t)
	s := newPrivateSite(t)
	for i, d := range s.Nodes {
		s.DropAddr(i)
		awaitStatus(d, 1, "does not have its address "+s.Addr(i))
		d.Term()
		d.Start()
		awaitStatus(d, 1, "does not have its address "+s.Addr(i))
		s.SetAddr(i, fmt.Sprint("10.77.0.", 51+i))
		s.awaitWhole()
	}

	// The worker gets a lease in another subnet while its daemon is stopped.
	worker := s.Nodes[1]
	worker.Term()
	s.DropAddr(1)
	s.In(s.NodeNS(1), "addr", "add", "10.78.0.2/24", "dev", "eth0")
	worker.Start()
	if got := worker.Docker("info", "--format", "{{.Swarm.NodeAddr}}"); got != "10.78.0.2" {
		t.Errorf("the worker advertises %s, want the new address of eth0", got)
	}
	s.checkNeverPublic()
}

func TestOperatorMovesClusterToAnotherNetwork(t *testing.T) {
	harness.Parallel(t)
	s := newPrivateSite(t)
	manager, worker := s.Nodes[0], s.Nodes[1]
	for i, d := range s.Nodes {
		flags, addr := d.Extra, fmt.Sprint(publicNetwork, i+1)
		d.Term()
		d.Extra = append(d.Extra, "--advertise-addr", "eth1")
		d.Start()
		s.awaitAddress(i, addr)
		d.Term()
		d.Extra = flags
		d.Start()
		if got := d.Docker("info", "--format", "{{.Swarm.NodeAddr}}"); got != addr {
			t.Fatalf("without the flag, node %d has returned to %s", i, got)
		}
	}
	awaitStatus(manager, 0, "")

	worker.Term()
	manager.Docker("node", "rm", "--force", "n1")
	harness.Eventually(t, time.Minute, "the manager is on its own", func() bool { return len(s.savedAddress(0).Peers) == 0 })
	s.awaitAddress(0, publicNetwork+"1")
}
