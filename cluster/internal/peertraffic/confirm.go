// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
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

func (t *Exchange) newConfirmer() *peers.Confirmer {
	return &peers.Confirmer{
		Report: func() peers.Report {
			r, _ := t.Reports.Current(t.Table.LocalBackends)
			return r
		},
		Nodes: func() ([]peers.Peer, <-chan struct{}) {
			page, changed := t.Applied.Get()
			return slices.DeleteFunc(slices.Clone(page.Nodes), func(p peers.Peer) bool {
				return p.ID != t.Self && (p.Down || t.Observer.Unreachable(p.ID))
			}), changed
		},
		Send: func(ctx context.Context, p peers.Peer, r peers.Report) (receipt peers.Receipt, err error) {
			if p.ID == t.Self {
				return t.receipt(ctx, r)
			}
			err = t.Conns.CallNode(ctx, p.ID, p.Addr, rpc.CallConfirm, r, &receipt)
			if code := status.Code(err); code == codes.Unimplemented || code == codes.Unavailable {
				t.Log.Debug("node cannot confirm a report", "node_id", p.ID, "err", err)
				err = fmt.Errorf("%w: %w", peers.ErrCannotConfirm, err)
			}
			return receipt, err
		},
	}
}

// applyReport accepts another node's report, and answers once the packet filter holds it.
func (t *Exchange) applyReport(ctx context.Context, caller string, r peers.Report) (peers.Receipt, error) {
	if page, _ := t.Applied.Get(); page.Nodes == nil {
		return peers.Receipt{}, status.Error(codes.Unavailable, "this node does not know the other nodes yet")
	}
	if err := t.Observer.Receive(ctx, caller, r); err != nil {
		return peers.Receipt{}, err
	}
	return t.receipt(ctx, r)
}

// receipt returns the receipt for a report that the table has, once the packet filter holds it.
func (t *Exchange) receipt(ctx context.Context, r peers.Report) (receipt peers.Receipt, err error) {
	page, _ := t.Applied.Get()
	if table, ok := t.Table.(flusher); ok {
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
