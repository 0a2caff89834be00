// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/peers"
	"satld/traffic"
)

// flusher is implemented by a Traffic that has a packet filter to wait for.
type flusher interface {
	Flush(ctx context.Context) error
	Health() error
}

var _ flusher = (*traffic.Table)(nil)

// brokenFilterWait is how long a receipt waits for a packet filter that fails, and is not just slow.
// Such a node would otherwise hold up every stop in the cluster.
const brokenFilterWait = 10 * time.Second

// ConfirmTraffic waits until the packet filters of the other reachable nodes hold the current
// state of this node's backends, or ctx is done. It needs no leader. See peers.Confirmer.
func (n *Node) ConfirmTraffic(ctx context.Context) error {
	m := n.current.Load()
	if m.locked {
		return nil // it knows no other node
	}
	return m.traffic.confirmer.Confirm(ctx)
}

func (t *peerTraffic) newConfirmer() *peers.Confirmer {
	return &peers.Confirmer{
		Report: func() peers.Report {
			r, _ := t.reports.Current(t.table.LocalBackends)
			return r
		},
		Nodes: func() ([]peers.Peer, <-chan struct{}) {
			page, changed := t.applied.Get()
			return slices.DeleteFunc(slices.Clone(page.Nodes), func(p peers.Peer) bool {
				return p.ID != t.self && (p.Down || t.observer.Unreachable(p.ID))
			}), changed
		},
		Send: func(ctx context.Context, p peers.Peer, r peers.Report) (receipt peers.Receipt, err error) {
			if p.ID == t.self {
				return t.receipt(ctx, r)
			}
			err = t.conns.callNode(ctx, p.ID, p.Addr, callConfirm, r, &receipt)
			if code := status.Code(err); code == codes.Unimplemented || code == codes.Unavailable {
				t.log.Debug("node cannot confirm a report", "node_id", p.ID, "err", err)
				err = fmt.Errorf("%w: %w", peers.ErrCannotConfirm, err)
			}
			return receipt, err
		},
	}
}

// applyReport accepts another node's report, and answers once the packet filter holds it.
func (t *peerTraffic) applyReport(ctx context.Context, caller string, r peers.Report) (peers.Receipt, error) {
	if page, _ := t.applied.Get(); page.Nodes == nil {
		return peers.Receipt{}, status.Error(codes.Unavailable, "this node does not know the other nodes yet")
	}
	if err := t.observer.Receive(ctx, caller, r); err != nil {
		return peers.Receipt{}, err
	}
	return t.receipt(ctx, r)
}

// receipt returns the receipt for a report that the table has, once the packet filter holds it.
func (t *peerTraffic) receipt(ctx context.Context, r peers.Report) (receipt peers.Receipt, err error) {
	page, _ := t.applied.Get()
	if table, ok := t.table.(flusher); ok {
		err = flush(ctx, table)
	}
	return page.Receipt(r), err
}

// flush waits for a packet filter for as long as it works.
func flush(ctx context.Context, table flusher) error {
	for {
		bounded, cancel := context.WithTimeout(ctx, brokenFilterWait)
		err := table.Flush(bounded)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil || table.Health() != nil {
			return err
		}
	}
}
