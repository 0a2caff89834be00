// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/internal/util/loop"
)

func (t *Exchange) newFollower() *peers.Follower {
	return &peers.Follower{
		Log: t.Log, OnChange: t.pending.add, Select: t.selectManager,
		Ask: func(ctx context.Context, addr string, r peers.Request) (part peers.Part[peers.Item], err error) {
			ctx, cancel := t.untilLost(ctx, addr)
			defer cancel()
			err = t.Conns.CallManager(ctx, addr, rpc.CallGetChanges, r, &part)
			if status.Code(err) == codes.Unimplemented {
				err = fmt.Errorf("%w: %w", peers.ErrOnlyPages, err)
			}
			return part, err
		},
		AskPage: func(ctx context.Context, addr, known string) (page peers.Page, err error) {
			err = t.Conns.CallManager(ctx, addr, rpc.CallGetDirectory, known, &page)
			return page, err
		},
	}
}

// selectManager returns the address of any manager but the given ones, if possible of one that answers.
func (t *Exchange) selectManager(except ...string) (string, error) {
	lost, _ := t.lostManagers()
	manager, err := t.Remotes.Select(append(lost, except...)...)
	if err != nil {
		manager, err = t.Remotes.Select(except...)
	}
	return manager.Addr, err
}

// lostManagers returns the addresses of the managers that do not answer, and a channel that is closed when they may have changed.
func (t *Exchange) lostManagers() (addrs []string, changed <-chan struct{}) {
	page, changed := t.Applied.Get()
	for manager := range t.Remotes.Weights() {
		if slices.ContainsFunc(page.Nodes, func(p peers.Peer) bool { return p.Addr == manager.Addr && t.Observer.Unreachable(p.ID) }) {
			addrs = append(addrs, manager.Addr)
		}
	}
	return addrs, changed
}

// untilLost returns a context that ends when a manager stops answering. A read of its directory waits for the next
// change, so this node would otherwise miss all changes until the connection times out.
func (t *Exchange) untilLost(ctx context.Context, addr string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	lost, changed := t.lostManagers()
	go func() {
		for loop.Wait(ctx, changed, -1) {
			before := slices.Contains(lost, addr)
			if lost, changed = t.lostManagers(); !before && slices.Contains(lost, addr) {
				cancel()
			}
		}
	}()
	return ctx, cancel
}
