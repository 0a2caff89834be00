// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/remotes"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
)

func (t *Exchange) newFollower() *peers.Follower {
	return &peers.Follower{Log: t.Log, OnChange: t.pending.add, Select: t.selectManager, Ask: t.askManager}
}

// askManager implements peers.Follower.Ask.
func (t *Exchange) askManager(ctx context.Context, addr string, r peers.Request) (part peers.Part[peers.Item], err error) {
	ctx, cancel := t.untilLost(ctx, func() bool { return t.managerLost(addr) })
	defer cancel()
	err = t.Conns.CallManager(ctx, addr, rpc.CallGetChanges, r, &part)
	return part, err
}

func (t *Exchange) selectManager(except ...string) (string, error) {
	manager, err := t.preferredManager(except...)
	return manager.Addr, err
}

// preferredManager returns any manager but the given ones, if possible one that answers.
func (t *Exchange) preferredManager(except ...string) (api.Peer, error) {
	if manager, err := t.Remotes.Select(append(t.managersWhere(t.managerLost), except...)...); err == nil {
		return manager, nil
	}
	return t.possibleManager(except...)
}

// possibleManager returns any manager but the given ones, if possible one that has missed no ping.
func (t *Exchange) possibleManager(except ...string) (api.Peer, error) {
	if manager, err := t.Remotes.Select(append(t.managersWhere(t.silent.has), except...)...); err == nil {
		return manager, nil
	}
	return t.Remotes.Select(except...)
}

// AnsweringManagers returns the known managers, of which Select prefers those that answer.
func (t *Exchange) AnsweringManagers() remotes.Remotes { return answeringManagers{t.Remotes, t} }

type answeringManagers struct {
	remotes.Remotes
	t *Exchange
}

// leastWeight is the weight below which a manager falls after about five failed sessions in a row.
const leastWeight = -remotes.DefaultObservationWeight * 4 / 5

// Select also tries lost managers once the others keep failing: only a manager can tell that one of them is no longer down.
func (a answeringManagers) Select(except ...string) (api.Peer, error) {
	if manager, err := a.t.preferredManager(except...); err == nil && a.Weights()[manager] >= leastWeight {
		return manager, nil
	}
	return a.t.possibleManager(except...)
}

// UntilManagerLost returns a context that ends when a manager stops answering while another one still does.
func (t *Exchange) UntilManagerLost(ctx context.Context, addr string) (context.Context, context.CancelFunc) {
	return t.untilLost(ctx, func() bool {
		return t.managerLost(addr) && len(t.managersWhere(t.managerLost)) < len(t.Remotes.Weights())
	})
}

// managersWhere returns the addresses of the managers that match.
func (t *Exchange) managersWhere(match func(addr string) bool) (addrs []string) {
	for manager := range t.Remotes.Weights() {
		if match(manager.Addr) {
			addrs = append(addrs, manager.Addr)
		}
	}
	return addrs
}

// managerLost reports whether the manager at an address does not answer. That of this node has none.
func (t *Exchange) managerLost(addr string) bool {
	if t.silent.has(addr) {
		return true
	}
	page, _ := t.Applied.Get()
	for i := range page.Nodes { // each read of the directory gets here, and peers are too large to copy
		if p := &page.Nodes[i]; p.Addr == addr && t.Observer.Unreachable(p.ID) {
			return addr != ""
		}
	}
	return false
}

// untilLost returns a context that ends when a node stops answering. A read of a directory waits for the next
// change, so this node would otherwise miss all changes until the connection times out.
func (t *Exchange) untilLost(ctx context.Context, isLost func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	_, changed := t.Applied.Get()
	pinged := t.silent.changed.Next()
	lost := isLost()
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-changed:
				_, changed = t.Applied.Get()
			case <-pinged:
				pinged = t.silent.changed.Next()
			}
			before := lost
			if lost = isLost(); lost && !before {
				cancel()
			}
		}
	}()
	return ctx, cancel
}

// lacksManager reports whether this node is a worker whose reports no manager may pass on.
func (t *Exchange) lacksManager() bool {
	return t.follower != nil && (!t.follower.Current() || t.detour.cutOff.Load())
}
