// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/clones"
	"satld/cluster/internal/rpc"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// addrCheck asks a node whether it can reach an address.
type addrCheck struct{ Addr string }

// checkReachable returns an error unless addr accepts connections.
func checkReachable(ctx context.Context, sockets rpc.Sockets, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	c, err := sockets.Dial(ctx, addr)
	if err != nil {
		return status.Errorf(codes.FailedPrecondition,
			"the managers cannot reach this node at %s (%v): open that port in the firewall, or choose another address with --advertise-addr", addr, err)
	}
	return c.Close()
}

// checkJoiner checks the address of a node that has just got its certificate. If that fails, so does
// the join, and the node is removed again.
func (m *membership) checkJoiner(ctx context.Context, caller string, in addrCheck) error {
	var node *api.Node
	m.store.View(func(tx store.ReadTx) { node = storepeek.Node(tx, caller) })
	if node == nil || node.Description != nil {
		return status.Errorf(codes.PermissionDenied, "node %s is not joining", caller)
	}
	unreachable := checkReachable(ctx, m.cfg.Sockets, in.Addr)
	if unreachable == nil {
		return nil
	}
	if _, err := api.NewControlClient(m.conn).RemoveNode(ctx, &api.RemoveNodeRequest{NodeID: caller, Force: true}); err != nil {
		return errors.Join(unreachable, err)
	}
	return unreachable
}

// answers reports whether a node answers at an address.
func answers(ctx context.Context, conns *rpc.Conns, p api.Peer) bool {
	_, err := clones.Identify(ctx, conns, p.NodeID, p.Addr)
	return err == nil
}

// otherNodes returns the nodes in a store that have an address and whose status is selected, except self.
func otherNodes(s *store.MemoryStore, self string, selects func(api.NodeStatus) bool) (nodes []api.Peer) {
	s.View(func(tx store.ReadTx) {
		for n := range storepeek.EachNode(tx) {
			if addr := swarmspec.EngineLabel(n, swarmspec.AddrLabel); addr != "" && n.ID != self && selects(n.Status) {
				nodes = append(nodes, api.Peer{NodeID: n.ID, Addr: addr})
			}
		}
	})
	return nodes
}

// nodeCaller implements dispatch.Nodes.
type nodeCaller struct {
	self     string
	instance clones.Instance
	conns    *rpc.Conns
	store    *store.MemoryStore
}

// Identify implements dispatch.Nodes.
func (c nodeCaller) Identify(ctx context.Context, nodeID, addr string) (clones.Instance, error) {
	if nodeID == c.self {
		return c.instance, nil
	}
	return clones.Identify(ctx, c.conns, nodeID, addr)
}

// Reaches implements dispatch.Nodes. Another node has to check the leader's own address.
func (c nodeCaller) Reaches(ctx context.Context, nodeID, addr string) bool {
	if nodeID != c.self {
		return c.conns.CallNode(ctx, nodeID, addr, rpc.CallPing, struct{}{}, nil) == nil
	}
	witnesses := otherNodes(c.store, c.self, func(s api.NodeStatus) bool { return s.State == api.NodeStatus_READY && s.Message == "" })
	if len(witnesses) == 0 {
		return true
	}
	err := c.conns.CallNode(ctx, witnesses[0].NodeID, witnesses[0].Addr, rpc.CallCheckAddr, addrCheck{addr}, nil)
	return status.Code(err) != codes.FailedPrecondition
}
