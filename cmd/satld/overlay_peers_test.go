// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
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
		}, func(context.Context, netip.Addr, map[string][]network.Peer) error { return nil }, nil, func([]netip.Addr) {}, slog.New(slog.DiscardHandler))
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

// A change costs only the tunnel of its network, until this node joins another one.
func TestOverlayPeersUpdateChangedNetworks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		o := newOverlayPeers(
			func(context.Context, netip.Addr, map[string][]network.Peer) error {
				got = append(got, "all")
				return nil
			},
			func(context.Context, netip.Addr, map[string][]network.Peer) error { return nil },
			func(_ context.Context, encrypted bool, _ netip.Addr, peers map[string][]network.Peer) error {
				if !encrypted {
					got = slices.AppendSeq(got, maps.Keys(peers))
				}
				return nil
			}, func([]netip.Addr) {}, slog.New(slog.DiscardHandler))
		go o.run(t.Context())
		for _, networks := range []string{"a", "ab", "abb", "bb", "bb"} {
			r := peers.Reach{Host: "192.0.2.1"}
			for _, id := range networks {
				endpoint := traffic.Endpoint{NetworkID: string(id), Addr: netip.MustParseAddr("10.89.0.3")}
				r.Entries = append(r.Entries, peers.Entry{Host: "192.0.2.2", Backend: traffic.Backend{Endpoints: []traffic.Endpoint{endpoint}}})
			}
			o.update(r)
			synctest.Wait()
		}
		o.repeat()
		synctest.Wait()
		if want := []string{"all", "b", "b", "a", "all"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestOverlayPeersNameFreeBSDHosts(t *testing.T) {
	var got []netip.Addr
	o := newOverlayPeers(nil, nil, nil, func(hosts []netip.Addr) { got = hosts }, nil)
	o.update(peers.Reach{Host: "192.0.2.1", Entries: []peers.Entry{{Host: "192.0.2.2"}, {Host: "192.0.2.3", FreeBSD: true}}})
	if len(got) != 1 || got[0].String() != "192.0.2.3" {
		t.Errorf("got %v", got)
	}
}
