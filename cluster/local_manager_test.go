// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/test/testutil"
)

// A manager that knows no leader but reaches other managers still gets tasks:
// its agent talks to those managers.
func TestLeaderlessManager(t *testing.T) {
	testutil.Slow(t, "waits for elections")
	t.Parallel()
	var nodes []*running
	var fakes []*fakeExecutor
	for i := range 3 {
		fakes = append(fakes, newFake())
		nodes = append(nodes, startNode(t, stateDir(t), fakes[i], nil))
		if i > 0 {
			join(t, nodes[i], nodes[0], api.NodeRoleManager)
		}
	}
	l, lone := leader(t, nodes...), 0
	for nodes[lone] == l {
		lone++
	}
	n := nodes[lone]
	for _, other := range nodes {
		if other != n {
			cutRaft(other, n)
		}
	}
	eventually(t, 20*time.Second, "it knows of no leader", func() string {
		id, _ := n.m().raft.Leader()
		return id
	})
	// This is its agent's session with the leader. The next heartbeat would end
	// it.
	closeConns(n, l)
	everywhere := replicas("web", 0)
	everywhere.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
	create(t, leader(t, nodes[(lone+1)%3], nodes[(lone+2)%3]), everywhere)
	eventually(t, 30*time.Second, "a task on it", func() string {
		if fakes[lone].called("start") == 0 {
			return fmt.Sprint(nodeOf(l, n.NodeID()).Status)
		}
		return ""
	})
	if id, _ := n.m().raft.Leader(); id != "" {
		t.Errorf("the node knows the leader %s: the test proves nothing", id)
	}
}

// cutRaft cuts raft's connections from one manager to another. Others are opened again.
func cutRaft(from, to *running) {
	m, addr := from.m(), to.AdvertiseAddr()
	known := *m.streams.Member.Load()
	but := func(at string) string {
		if at == addr {
			return ""
		}
		return known(at)
	}
	m.streams.Member.Store(&but)
	closeConns(from, to)
}

// closeConns closes a manager's connections to another one.
func closeConns(from, to *running) {
	others := map[string]bool{}
	for _, p := range from.Managers() {
		others[p.Addr] = p.NodeID != to.NodeID()
	}
	from.m().conns.KeepManagers(others)
}
