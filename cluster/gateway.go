// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/rpc"
	"satld/cluster/sitecerts"
	"satld/internal/model/route"
)

// challengeWait is how long an order for a certificate waits for the gateway of a node.
const challengeWait = 10 * time.Second

// Gateway is what serves routes on this node. *gateway.Keeper implements it.
type Gateway interface {
	// SetDirectory takes the routes of all services. It must not block.
	SetDirectory(route.Directory)
	// AwaitChallenges waits until the gateway answers the ACME challenges for the host of a route, or returns why it cannot.
	AwaitChallenges(ctx context.Context, r route.Route) error
}

func (m *membership) setRoutes(d route.Directory) {
	if m.cfg.Gateway != nil {
		m.cfg.Gateway.SetDirectory(d)
	}
}

func (m *membership) registerGatewayCalls(calls map[string]rpc.Call) {
	calls[rpc.CallGetCertificates] = rpc.Handle(rpc.AnyNode, func(_ context.Context, _ string, hosts []string) (map[string]route.Certificate, error) {
		if m.raft == nil {
			return nil, rpc.ErrNotManager
		}
		return sitecerts.ForGateway(m.store, hosts)
	})
	calls[rpc.CallAwaitChallenges] = rpc.Perform(rpc.ManagerOnly, func(ctx context.Context, _ string, r route.Route) error {
		return m.awaitOwnChallenges(ctx, r)
	})
}

func (m *membership) awaitOwnChallenges(ctx context.Context, r route.Route) error {
	if m.cfg.Gateway == nil {
		return errors.New("this node has no gateway")
	}
	return m.cfg.Gateway.AwaitChallenges(ctx, r)
}

// awaitChallenges waits for the gateways of all nodes, because the CA may ask any of them. It fails only if none
// answers: the name may not lead to the others.
func (m *membership) awaitChallenges(ctx context.Context, r route.Route) error {
	ctx, cancel := context.WithTimeout(ctx, challengeWait)
	defer cancel()
	var all sync.WaitGroup
	var answers atomic.Bool
	mayAnswer := func(s api.NodeStatus) bool { return s.State != api.NodeStatus_DOWN } // after an election, none is READY at first
	for _, n := range otherNodes(m.store, m.id.NodeID(), mayAnswer) {
		all.Go(func() {
			if m.conns.CallNode(ctx, n.NodeID, n.Addr, rpc.CallAwaitChallenges, r, nil) == nil {
				answers.Store(true)
			}
		})
	}
	err := m.awaitOwnChallenges(ctx, r)
	all.Wait()
	if answers.Load() {
		return nil
	}
	return err
}

// SiteCertificates returns the certificates of some hosts of routes, with their keys. It needs a manager, but no leader.
func (n *Node) SiteCertificates(ctx context.Context, hosts []string) (found map[string]route.Certificate, err error) {
	m := n.current.Load()
	if m.raft != nil && !m.traffic.Stale() {
		return sitecerts.ForGateway(m.store, hosts)
	}
	// A manager that is behind may follow the directory of another one.
	err = m.calls.AskAnyManager(ctx, rpc.CallGetCertificates, true, hosts, &found)
	if err != nil && m.raft != nil {
		return sitecerts.ForGateway(m.store, hosts)
	}
	return found, err
}
