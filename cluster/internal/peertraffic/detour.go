// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
)

const (
	// detourNodes bounds the nodes that a worker asks for a detour. If the managers are down, all workers keep trying.
	detourNodes = 8
	// detourAttempts is how many of them one read tries.
	detourAttempts = 3
)

// detour reads the directory through another node while this one reaches no manager. Its ports would otherwise
// lead nowhere after an update.
type detour struct {
	t      *Exchange
	failed map[string]bool // the addresses of the managers that have not answered since the last direct read
	turn   int             // selects the node, and stays while that one works
	works  bool            // the last read took a detour
	cutOff atomic.Bool     // it has needed one since the last direct read
}

// ask implements peers.Follower.Ask.
func (d *detour) ask(ctx context.Context, addr string, r peers.Request) (part peers.Part[peers.Item], err error) {
	if !d.works || !d.t.managerLost(addr) { // a call to a lost manager hangs until its connection times out
		if part, err = d.t.askManager(ctx, addr, r); !unanswered(err) {
			clear(d.failed)
			d.works = false
			d.cutOff.Store(false)
			return part, err
		}
		if d.failed[addr] = true; d.hasOtherManager() {
			return part, err
		}
	}
	d.cutOff.Store(true)
	part, detourErr := d.askAnyNode(ctx, addr, r)
	if detourErr != nil {
		d.works = false
		return part, errors.Join(err, detourErr)
	}
	if !d.works {
		d.t.Log.Info("no manager answers: reading the routes through another node", "manager", addr)
	}
	d.works = true
	return part, nil
}

func unanswered(err error) bool {
	return slices.Contains([]codes.Code{codes.Unavailable, codes.Canceled, codes.DeadlineExceeded}, status.Code(err))
}

// hasOtherManager reports whether some manager may still answer directly.
func (d *detour) hasOtherManager() bool {
	for manager := range d.t.Remotes.Weights() {
		if !d.failed[manager.Addr] && !d.t.managerLost(manager.Addr) {
			return true
		}
	}
	return false
}

func (d *detour) askAnyNode(ctx context.Context, addr string, r peers.Request) (part peers.Part[peers.Item], err error) {
	nodes := d.nodes()
	err = errors.New("no other node answers")
	for range min(len(nodes), detourAttempts) {
		if part, err = d.askVia(ctx, nodes[d.turn%len(nodes)], addr, r); err == nil {
			break
		}
		d.turn++
	}
	return part, err
}

func (d *detour) askVia(ctx context.Context, via peers.Peer, addr string, r peers.Request) (part peers.Part[peers.Item], err error) {
	ctx, cancel := d.t.untilLost(ctx, func() bool { return d.t.Observer.Unreachable(via.ID) })
	defer cancel()
	if err := d.t.Conns.CallManagerVia(ctx, via, addr, rpc.CallGetChanges, r, &part); err != nil {
		return part, fmt.Errorf("through node %s: %w", via.ID, err)
	}
	return part, nil
}

// nodes returns the reachable nodes that follow this one in the directory, so that each worker asks others.
func (d *detour) nodes() []peers.Peer {
	nodes, _ := d.t.reachableNodes()
	next := 1 + slices.IndexFunc(nodes, func(p peers.Peer) bool { return p.ID == d.t.Self })
	nodes = slices.DeleteFunc(slices.Concat(nodes[next:], nodes[:next]), func(p peers.Peer) bool {
		return p.ID == d.t.Self || d.failed[p.Addr]
	})
	return nodes[:min(len(nodes), detourNodes)]
}
