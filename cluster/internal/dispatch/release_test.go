// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/clones"
	"satld/internal/util/release"
	"satld/swarmspec"
)

// callAsOld asks for a session as release 0.6.0 does, and checks the refusal.
func (l *leader) callAsOld(node string) {
	l.t.Helper()
	l.Nodes = running{}
	ctx := context.WithValue(l.t.Context(), ca.LocalRequestKey, ca.RemoteNodeInfo{NodeID: node})
	labels := map[string]string{swarmspec.AddrLabel: "192.0.2.1:2377", swarmspec.CanariesLabel: "true", "satl.port-addresses": "true"}
	s := &stream[api.SessionMessage]{ctx: ctx}
	err := l.Session(&api.SessionRequest{Description: &api.NodeDescription{Engine: &api.EngineDescription{Labels: labels}}}, s)
	if sent, _ := s.take(); len(sent) > 0 || err == nil || !strings.Contains(err.Error(), release.UpgradeAdvice) {
		l.t.Fatalf("the session began with %v: %v", sent, err)
	}
	l.Store.View(func(tx store.ReadTx) {
		if n := store.GetNode(tx, node); n.Status.Message != release.TooOld || !swarmspec.TooOld(n) {
			l.t.Fatalf("the store has %v", n)
		}
	})
}

func TestRefusedNodeKeepsItsTasks(t *testing.T) {
	lead(t, []string{"a"}, func(t *testing.T, l *leader) {
		l.assign("db", "a")
		for range 100 {
			l.callAsOld("a")
			time.Sleep(8 * time.Second)
			l.expectNode("a", api.NodeStatus_UNKNOWN)
		}
		l.expectTask("db", api.TaskStateAssigned)

		// The store still describes it as old.
		upgraded := clones.Instance{Run: "1", Addr: "192.0.2.1:2377"}
		l.Nodes = running(upgraded)
		l.claim(upgraded)
		l.expectNode("a", api.NodeStatus_READY)
	})
}

func TestRefusedNodeGoesDownWhenSilent(t *testing.T) {
	lead(t, []string{"a"}, func(t *testing.T, l *leader) {
		l.assign("db", "a")
		l.callAsOld("a")
		time.Sleep(refusedSilence + time.Second)
		l.expectNode("a", api.NodeStatus_DOWN)
		for range 3 {
			time.Sleep(orphanAfter / 2)
			l.callAsOld("a")
			l.expectNode("a", api.NodeStatus_DOWN)
		}
		l.expectTask("db", api.TaskStateAssigned)
	})
}

func TestNodeThatGoesBackLosesItsSession(t *testing.T) {
	lead(t, []string{"a"}, func(t *testing.T, l *leader) {
		before := l.connect("a", "")
		l.callAsOld("a")
		if _, err := l.Heartbeat(before.ctx, &api.HeartbeatRequest{SessionID: before.id}); err == nil {
			t.Error("the session goes on")
		}
		l.expectNode("a", api.NodeStatus_UNKNOWN)
	})
}
