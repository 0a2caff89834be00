// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"context"
	"net"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/clones"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// Agents start a new session after each of these. They tell them apart by their codes.
var (
	errNoSession    = status.Error(codes.NotFound, "node not registered")
	errOtherSession = status.Error(codes.InvalidArgument, "session invalid")
)

// session lasts from an agent's first call until it is down or replaced. It outlives connections.
type session struct {
	id      string
	nodeID  string
	ended   chan struct{}
	node    loop.Signal // the node has changed in the store
	streams map[*assignments]bool
}

// setSession ends the node's session, and replaces it with s.
func (n *node) setSession(s *session) {
	if n.session != nil {
		close(n.session.ended)
	}
	n.session = s
}

// enter returns the current term, and the node that has called.
func (d *Dispatcher) enter(ctx context.Context) (*term, ca.RemoteNodeInfo, error) {
	t := d.term.Load()
	if t == nil {
		return nil, ca.RemoteNodeInfo{}, errStopped
	}
	caller, err := ca.RemoteNode(ctx)
	return t, caller, err
}

// find returns a node's session if it has that ID. The caller holds the lock.
func (t *term) find(nodeID, sessionID string) (*session, error) {
	switch n := t.nodes[nodeID]; {
	case loop.Closed(t.ended):
		return nil, errStopped
	case n == nil || n.session == nil:
		return nil, errNoSession
	case n.session.id != sessionID:
		return nil, errOtherSession
	default:
		return n.session, nil
	}
}

// sessionOf returns the caller's session if it has that ID.
func (d *Dispatcher) sessionOf(ctx context.Context, id string) (*term, *session, error) {
	t, caller, err := d.enter(ctx)
	if err != nil {
		return nil, nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s, err := t.find(caller.NodeID, id)
	return t, s, err
}

// withSession calls f with the lock held, if the node has a session.
func (t *term) withSession(nodeID string, f func(*session)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.nodes[nodeID]; n != nil && n.session != nil {
		f(n.session)
	}
}

// register resumes the caller's session or starts one, and marks its node as ready. The channel
// is closed after the first attempt to store that: agents are served on a full disk too.
func (t *term) register(ctx context.Context, caller ca.RemoteNodeInfo, r *api.SessionRequest) (*session, <-chan struct{}, error) {
	var known bool
	t.Store.View(func(tx store.ReadTx) { known = storepeek.Node(tx, caller.NodeID) != nil })
	if !known {
		return nil, nil, status.Error(codes.NotFound, "node not found")
	}
	described := &api.Node{Description: r.Description}
	addr := swarmspec.EngineLabel(described, swarmspec.AddrLabel)
	c, err := t.checkClaim(ctx, caller.NodeID, clones.Instance{Run: clones.RunOf(ctx), Addr: addr})
	if err != nil {
		return nil, nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if loop.Closed(t.ended) {
		return nil, nil, errStopped
	}
	n := t.node(caller.NodeID)
	if t.contested(n, c) {
		return nil, nil, errContested
	}
	if swarmspec.TooOld(described) {
		t.refuse(n, r.Description)
		return nil, nil, errTooOld
	}
	if n.session == nil || n.session.id != r.SessionID {
		if !n.sessions.Allow() {
			return nil, nil, status.Errorf(codes.Unavailable, "node %s starts sessions too often", n.id)
		}
		n.setSession(&session{id: identity.NewID(), nodeID: n.id, ended: make(chan struct{}), streams: map[*assignments]bool{}})
	}
	if n.instance.Addr != addr {
		n.reach = reach{}
	}
	n.instance = c.by
	t.awaitBeat(n)
	ready := n.reach.status()
	if host, _, err := net.SplitHostPort(caller.RemoteAddr); err == nil {
		ready.Addr = host
	}
	return n.session, t.writer.setNode(n.id, ready, r.Description), nil
}

// Session registers the caller. It sends it its node, the managers and the root certificate, at
// once and after each change.
func (d *Dispatcher) Session(r *api.SessionRequest, stream api.Dispatcher_SessionServer) error {
	ctx := stream.Context()
	t, caller, err := d.enter(ctx)
	if err != nil {
		return err
	}
	s, attempted, err := t.register(ctx, caller, r)
	if err != nil {
		return err
	}
	var nodeChanged, clusterChanged, managersChanged <-chan struct{}
	for {
		select {
		case <-ctx.Done():
			// A connection that times out ends later, when the heartbeats are overdue.
			t.withSession(s.nodeID, func(current *session) { t.nodes[s.nodeID].hungUp = current == s && !t.cutOff() })
			return ctx.Err()
		case <-t.ended:
			return errStopped
		case <-s.ended:
			return errOtherSession
		case <-attempted:
			attempted = nil
		case <-nodeChanged:
		case <-clusterChanged:
		case <-managersChanged:
		}
		var managers []api.Peer
		managers, managersChanged = d.Managers()
		nodeChanged, clusterChanged = s.node.Next(), t.cluster.Next()
		if err := stream.Send(t.sessionMessage(s, managers)); err != nil {
			return err
		}
	}
}

func (t *term) sessionMessage(s *session, managers []api.Peer) *api.SessionMessage {
	m := &api.SessionMessage{SessionID: s.id}
	for _, p := range managers {
		m.Managers = append(m.Managers, &api.WeightedPeer{Peer: &p, Weight: remotes.DefaultObservationWeight})
	}
	t.Store.View(func(tx store.ReadTx) {
		m.Node = storepeek.Node(tx, s.nodeID)
		if c := storepeek.Cluster(tx); c != nil {
			m.RootCA = c.RootCA.CACert
		}
	})
	return m
}
