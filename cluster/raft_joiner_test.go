// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/raft"
)

func TestRemovalConfirmed(t *testing.T) {
	members := func(ids ...string) (out []raft.Server) {
		for _, id := range ids {
			out = append(out, raft.Server{ID: id, Voter: true})
		}
		return out
	}
	for _, c := range []struct {
		denied  int
		members []raft.Server
		want    bool
	}{
		{1, nil, true},                        // it was never let in
		{1, members("a", "b"), true},          // it was dropped, and knows it
		{1, members("a", "self"), true},       // the only other one
		{1, members("a", "b", "self"), false}, // a cluster of its own, perhaps
		{2, members("a", "b", "self"), true},  // demoted
		{2, members("a", "b", "c", "d", "self"), false},
		{3, members("a", "b", "c", "d", "self"), true},
	} {
		if got := removalConfirmed(c.denied, c.members, "self"); got != c.want {
			t.Errorf("%d of %v: %t", c.denied, c.members, got)
		}
	}
}

// A manager that is demoted while it is away does not learn of it through raft.
// It still becomes a worker soon after it is back.
func TestDemotedWhileAway(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	l := leader(t, nodes...)
	var away *running
	for _, n := range nodes {
		if n != l {
			away = n
		}
	}
	if err := away.stop(); err != nil {
		t.Fatal(err)
	}
	if err := setRole(t, l, away.NodeID(), api.NodeRoleWorker); err != nil {
		t.Fatal(err)
	}
	eventually(t, 20*time.Second, "removed from the raft members", func() string {
		if members := l.m().raft.Members(); len(members) != 2 || nodeOf(l, away.NodeID()).Role != api.NodeRoleWorker {
			return fmt.Sprint(members)
		}
		return ""
	})
	back := run(t, away.cfg)
	eventually(t, 30*time.Second, "a worker that is up", func() string {
		if node := nodeOf(l, back.NodeID()); back.Manager() || node.Status.State != api.NodeStatus_READY {
			return node.Status.String()
		}
		return ""
	})
}

// A manager stops just after it was removed from the raft members, with that in
// its log. It starts again in the role that it should have by then.
func TestStopDuringRemoval(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	l := leader(t, nodes...)
	var out *running
	for _, n := range nodes {
		if n != l {
			out = n
		}
	}
	end := func() {
		t.Helper()
		knows := func(n *running) bool {
			return slices.ContainsFunc(n.m().raft.Members(), func(m raft.Server) bool { return m.ID == out.NodeID() })
		}
		if err := l.m().raft.RemoveMember(t.Context(), out.NodeID()); err != nil {
			t.Fatal(err)
		}
		eventually(t, 10*time.Second, "it knows", func() string {
			if knows(out) && !knows(l) {
				return "it is in its own list"
			}
			return ""
		})
		if err := out.stop(); err != nil {
			t.Fatal(err)
		}
	}
	end()
	out = run(t, out.cfg)
	eventually(t, 30*time.Second, "a manager again", func() string {
		if members := l.m().raft.Members(); len(members) != 3 || !out.Manager() {
			return fmt.Sprint(members)
		}
		return ""
	})
	end()
	if err := setRole(t, l, out.NodeID(), api.NodeRoleWorker); err != nil {
		t.Fatal(err)
	}
	out = run(t, out.cfg)
	eventually(t, 30*time.Second, "a worker", func() string {
		if node := nodeOf(l, out.NodeID()); out.Manager() || node.Status.State != api.NodeStatus_READY {
			return node.Status.String()
		}
		return ""
	})
}

// A manager that is removed just after its join never gets the leader's index, and must be free to ask again.
func TestCatchUpEnds(t *testing.T) {
	t.Parallel()
	m := startNode(t, stateDir(t), newFake(), nil).m()
	j := &raftJoiner{applied: m.joiner.applied}
	if j.catchUp(t.Context(), math.MaxUint64); j.caughtUp.Load() {
		t.Error("it has caught up with an index that does not exist")
	}
	if j.catchUp(t.Context(), m.raft.GetVersion().Index); !j.caughtUp.Load() {
		t.Error("it has not caught up with its own index")
	}
}
