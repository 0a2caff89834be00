// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"satld/internal/host/atomicfile"
)

var (
	// DefaultOverlayPool is where overlay networks get their subnets from by default, as in Docker.
	DefaultOverlayPool = netip.MustParsePrefix("10.0.0.0/8")
	// FirstOverlays is where the search for an overlay network's subnet begins, in a pool that
	// contains it. The beginning of 10.0.0.0/8 is often the host's own network.
	FirstOverlays = netip.MustParsePrefix("10.89.0.0/16")

	// Pools that are not configured are the first free ones of these lists. Overlay networks
	// of one list stay clear of the other, so that a node can join a cluster that picked differently.
	networkPools = prefixes("10.88.0.0/16 10.87.0.0/16 10.86.0.0/16 10.85.0.0/16 172.30.0.0/16 172.29.0.0/16 172.28.0.0/16 192.168.192.0/18")
	overlayPools = prefixes("10.0.0.0/8 10.90.0.0/16 10.91.0.0/16 10.92.0.0/16 172.27.0.0/16 172.26.0.0/16 172.25.0.0/16 192.168.128.0/18")
)

func prefixes(list string) (out []netip.Prefix) {
	for text := range strings.FieldsSeq(list) {
		out = append(out, netip.MustParsePrefix(text))
	}
	return out
}

// Pools are the address ranges of a node.
type Pools struct {
	Network netip.Prefix // of this node's own networks
	Overlay netip.Prefix // of the overlay networks of a cluster that this node creates
}

// layout is how the addresses of a host are divided between this node and others.
type layout struct {
	Pools
	kept          netip.Prefix // the network pool of the last start; invalid on a new node
	overlayChosen bool         // Overlay is configured
	bridged       bool         // the default network's bridge exists
	occupied      bool         // it has containers, so its subnet cannot change
	networks      []Network
	used          []usedPrefix
}

// survey reads the host's networks and selects the pools. It changes nothing.
func survey(ctx context.Context, cfg Config, host links, s *state) (l layout, err error) {
	l = layout{Pools: Pools{Overlay: cfg.OverlayPool}, overlayChosen: cfg.OverlayPool.IsValid(), networks: Bridged(s.networks())}
	if l.used, err = host.used(ctx); err != nil {
		return l, fmt.Errorf("read the host's routes: %w", err)
	}
	own, known := s.Networks[DefaultID]
	if known {
		l.occupied = len(s.attachedTo(DefaultID)) > 0
		if _, l.bridged, err = host.exists(ctx, own.Bridge); err != nil {
			return l, fmt.Errorf("look for bridge %s: %w", own.Bridge, err)
		}
	}
	l.kept = readPool(cfg.path(poolFile))
	if known && (!l.kept.IsValid() || ownSubnet(l.kept) != own.Subnet) { // the last daemon recorded no pool
		if l.kept = poolOf(own.Subnet); cfg.Pool.IsValid() && ownSubnet(cfg.Pool) == own.Subnet {
			l.kept = cfg.Pool
		}
	}
	if l.Network = cmp.Or(cfg.Pool, l.kept); !l.Network.IsValid() {
		free, _ := l.freePool()
		l.Network = cmp.Or(free, DefaultPool) // whose conflict is reported
	}
	if !l.overlayChosen {
		l.Overlay = l.freeOverlayPool()
	} else if contains(l.Network, l.Overlay) {
		return l, fmt.Errorf("--overlay-pool %s must not be inside this node's network pool %s: %w", l.Overlay, l.Network, errdefs.ErrInvalidArgument)
	}
	return l, nil
}

// freePool returns a network pool that is neither in use on the host nor needed for overlay networks.
func (l layout) freePool() (netip.Prefix, bool) {
	for _, usable := range l.standards() {
		for _, p := range networkPools {
			if usable(p) && (!l.overlayChosen || !p.Overlaps(firstOverlays(l.Overlay))) {
				return p, true
			}
		}
	}
	return netip.Prefix{}, false
}

// freeOverlayPool returns an overlay pool whose first networks this node can join, or else the
// default: a node that joins a cluster needs none.
func (l layout) freeOverlayPool() netip.Prefix {
	for _, usable := range l.standards() {
		for _, p := range overlayPools {
			if usable(firstOverlays(p)) && !contains(l.Network, p) {
				return p
			}
		}
	}
	return DefaultOverlayPool
}

// standards returns the tests for a pool, the strictest first. A range inside a wider route works, but hides the
// hosts that have its addresses behind that route.
func (l layout) standards() []func(netip.Prefix) bool {
	return []func(netip.Prefix) bool{l.unrouted, l.free}
}

// unrouted reports whether no network or route of the host overlaps p.
func (l layout) unrouted(p netip.Prefix) bool {
	return !slices.ContainsFunc(l.used, func(u usedPrefix) bool { return u.Prefix.Overlaps(p) })
}

// free reports whether bridges can have the addresses of p.
func (l layout) free(p netip.Prefix) bool {
	return !slices.ContainsFunc(l.used, func(u usedPrefix) bool { return u.obstructs(p) })
}

// firstOverlays returns the part of an overlay pool that is used first.
func firstOverlays(pool netip.Prefix) netip.Prefix {
	if contains(pool, FirstOverlays) {
		return FirstOverlays
	}
	return netip.PrefixFrom(pool.Addr(), max(pool.Bits(), FirstOverlays.Bits()))
}

// readPool returns the recorded network pool. It is invalid if the record is missing, damaged or unreadable:
// the default network then tells the pool, and writePool replaces the record.
func readPool(path string) netip.Prefix {
	text, err := os.ReadFile(path)
	pool, parseErr := netip.ParsePrefix(strings.TrimSpace(string(text)))
	if cmp.Or(err, parseErr, checkPool(pool)) != nil {
		return netip.Prefix{}
	}
	return pool
}

// writePool records the network pool, unless it is recorded already.
func writePool(path string, pool netip.Prefix) error {
	if readPool(path) == pool {
		return nil
	}
	return atomicfile.WriteDurably(path, []byte(pool.String()+"\n"), 0o600)
}
