// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"satld/internal/util/loop"
	"satld/network"
)

// reportTimeout bounds the report of used addresses to the leader. A later one makes up for it.
const reportTimeout = 10 * time.Second

// claimKeeper keeps this node's claims on addresses up to date, in the background: it writes to
// the disk and asks the leader, which withdrawals never wait for. It implements traffic.Addresses.
type claimKeeper struct {
	*network.Manager
	changed func() // called after the claims have changed
	report  func(ctx context.Context, used map[string][]netip.Addr) error
	log     *slog.Logger

	updates chan network.ClusterClaims // has the latest one
	used    chan []netip.Addr          // has the latest ones
	again   chan struct{}              // capacity 1
}

func newClaimKeeper(m *network.Manager, log *slog.Logger) *claimKeeper {
	return &claimKeeper{Manager: m, log: log, updates: make(chan network.ClusterClaims, 1), used: make(chan []netip.Addr, 1), again: make(chan struct{}, 1)}
}

// replace sends on a channel with capacity 1, in place of what it has.
func replace[T any](c chan T, value T) {
	for {
		select {
		case c <- value:
			return
		case <-c:
		}
	}
}

func (k *claimKeeper) update(c network.ClusterClaims) { replace(k.updates, c) }

// repeat makes follow record the last update again, for a network that this node has joined since.
func (k *claimKeeper) repeat() { loop.Nudge(k.again) }

// Used implements traffic.Addresses.
func (k *claimKeeper) Used(addrs []netip.Addr) {
	if len(addrs) > 0 {
		replace(k.used, addrs)
	}
}

// follow records each update until ctx ends. It repeats the last one, because the write may have
// failed, or a network was restored.
func (k *claimKeeper) follow(ctx context.Context) error {
	tick := time.NewTicker(repairInterval)
	defer tick.Stop()
	var latest network.ClusterClaims
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case latest = <-k.updates:
		case <-k.again:
		case <-tick.C:
		}
		changed, err := k.SetClaims(latest)
		if changed {
			k.changed()
		}
		if err != nil && !failing {
			k.log.Error("cannot record virtual addresses, retrying", "err", err)
		}
		failing = err != nil
	}
}

// reportUse records which addresses are in use until ctx ends.
func (k *claimKeeper) reportUse(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case addrs := <-k.used:
			overlays, err := k.MarkUsed(addrs)
			if err == nil && len(overlays) > 0 {
				bounded, cancel := context.WithTimeout(ctx, reportTimeout)
				err = k.report(bounded, overlays)
				cancel()
			}
			if err != nil && ctx.Err() == nil {
				k.log.Warn("cannot record which addresses of ended tasks are in use", "err", err)
			}
		}
	}
}
