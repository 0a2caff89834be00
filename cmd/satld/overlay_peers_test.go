// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"satld/cluster/peers"
	"satld/network"
	"satld/traffic"
)

// An update does not wait for the host's tools, and is applied in the end even if
// they take longer than their bound.
func TestPeersOnASlowHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const takes = 17 * time.Second
		tries, set := 0, make(map[string][]network.Peer)
		o := newOverlayPeers(func(ctx context.Context, _ netip.Addr, peers map[string][]network.Peer) error {
			tries++
			select {
			case <-time.After(takes):
				set = peers
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}, func(context.Context, netip.Addr, map[string][]network.Peer) error { return nil }, func() uint64 { return 0 }, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- o.run(ctx) }()
		entry := peers.Entry{Host: "192.0.2.2", Backend: traffic.Backend{
			Endpoints: []traffic.Endpoint{{NetworkID: "n", Addr: netip.MustParseAddr("10.89.0.3")}},
		}}
		for range 3 {
			begun := time.Now()
			o.update(peers.Reach{Host: "192.0.2.1", Entries: []peers.Entry{entry}})
			if waited := time.Since(begun); waited > 0 {
				t.Errorf("the update took %s", waited)
			}
			time.Sleep(20 * time.Second)
		}
		synctest.Wait()
		if len(set["n"]) != 1 || tries != 3 {
			t.Errorf("%v after %d tries", set, tries)
		}
		cancel()
		<-done
	})
}

func TestUnchangedPeersAreSetOnlyForRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls, encrypted int
		var revision uint64
		var failure error
		o := newOverlayPeers(
			func(context.Context, netip.Addr, map[string][]network.Peer) error { calls++; return failure },
			func(context.Context, netip.Addr, map[string][]network.Peer) error { encrypted++; return nil },
			func() uint64 { return revision }, slog.New(slog.DiscardHandler))
		go o.run(t.Context()) //nolint:errcheck // it ends with the test
		entry := peers.Entry{Host: "192.0.2.2", Backend: traffic.Backend{
			Endpoints: []traffic.Endpoint{{NetworkID: "n", Addr: netip.MustParseAddr("10.89.0.3")}},
		}}
		update := func(what string, want int) {
			t.Helper()
			calls, encrypted = 0, 0
			o.update(peers.Reach{Host: "192.0.2.1", Entries: []peers.Entry{entry}})
			synctest.Wait()
			if calls != want || encrypted != 1 {
				t.Errorf("%s: %d and %d calls, want %d and 1", what, calls, encrypted, want)
			}
		}
		update("first", 1)
		update("unchanged", 0)
		entry.Host = "192.0.2.3"
		update("a peer has moved", 1)
		revision++
		update("a network was created", 1)
		failure = errors.New("no bridge")
		if err := o.apply(t.Context()); !errors.Is(err, failure) {
			t.Errorf("repair: %v", err)
		}
		failure = nil
		update("after a failure", 1)
		update("unchanged since", 0)
	})
}
