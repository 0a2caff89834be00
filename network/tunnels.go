// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
)

const (
	vxlanPort    = 4789 // RFC 7348
	vxlanHeaders = 50   // bytes that VXLAN adds to a packet over IPv4 (RFC 7348)
	moreOverIPv6 = 20   // bytes by which a header of IPv6 is longer

	// wireGuardHeaders is what WireGuard adds to a datagram over IPv4, in bytes. It also pads
	// the datagram to a multiple of wireGuardBlock.
	wireGuardHeaders = 60
	wireGuardBlock   = 16

	// ethernetMTU is that of an ordinary Ethernet.
	ethernetMTU = 1500
	// minOverlayMTU is a size that every host accepts (RFC 791), maxOverlayMTU
	// the limit of a vxlan on Linux.
	minOverlayMTU = 576
	maxOverlayMTU = 65535 - vxlanHeaders
	// minIPv6MTU is the least that IPv6 needs (RFC 8200). On a carrier that is too small for
	// it, the tunnel's datagrams are fragmented.
	minIPv6MTU = 1280
)

// tunnels connects the overlay networks of this node to other nodes.
type tunnels struct {
	bridges    *bridges // its mutex guards all fields and the tunnels themselves
	containers *containers
	links      links
	log        *slog.Logger
	carrier    int // the MTU to which all overlay networks are adapted, or 0 if some may still differ
}

// SetPeers connects each unencrypted overlay network to exactly the given
// addresses on other nodes. peers is keyed by network ID; local is this node's
// address outside the overlays. SetPeers also adapts the MTU of all overlay
// networks to the interface with that address.
//
// Call it at each change with the complete set, and repeat it every few seconds.
// It changes only what differs.
func (t *tunnels) SetPeers(ctx context.Context, local netip.Addr, peers map[string][]Peer) error {
	t.bridges.mu.Lock()
	defer t.bridges.mu.Unlock()
	return errors.Join(t.adaptMTU(ctx, local), t.connect(ctx, false, local, peers))
}

// SetEncryptedPeers is like SetPeers for encrypted networks. local and the hosts of the
// peers are addresses in the Underlay. Without a local address, the networks have no tunnels.
func (t *tunnels) SetEncryptedPeers(ctx context.Context, local netip.Addr, peers map[string][]Peer) error {
	t.bridges.mu.Lock()
	defer t.bridges.mu.Unlock()
	return t.connect(ctx, true, local, peers)
}

// connect connects the networks that are encrypted, or those that are not.
func (t *tunnels) connect(ctx context.Context, encrypted bool, local netip.Addr, peers map[string][]Peer) error {
	var errs []error
	for _, n := range t.overlays() {
		if n.Encrypted != encrypted {
			continue
		}
		if !local.IsValid() {
			if err := t.links.deleteLink(ctx, t.bridges.mark.tunnel(n.ID)); err != nil {
				errs = append(errs, fmt.Errorf("delete the tunnel of network %s: %w", n.Name, err))
			}
			continue
		}
		of := slices.DeleteFunc(slices.Clone(peers[n.ID]), func(p Peer) bool {
			return !n.Subnet.Contains(p.Addr) || p.Addr == n.Gateway || p.Host == local || p.Host.Is4() != local.Is4()
		})
		slices.SortFunc(of, func(a, b Peer) int { return a.Addr.Compare(b.Addr) })
		of = slices.CompactFunc(of, func(a, b Peer) bool { return a.Addr == b.Addr })
		if err := t.links.tunnel(ctx, n, local, of); err != nil {
			errs = append(errs, fmt.Errorf("network %s: %w", n.Name, err))
		}
	}
	return errors.Join(errs...)
}

// overlays returns the networks that span several nodes.
func (t *tunnels) overlays() []Network {
	return slices.DeleteFunc(t.bridges.List(), func(n Network) bool { return n.VNI == 0 })
}

// adaptMTU gives all overlay networks and their containers the MTU that the
// interface with the local address allows. Without such an interface, or if it
// is a loopback, nothing changes.
func (t *tunnels) adaptMTU(ctx context.Context, local netip.Addr) error {
	carrier, err := t.links.mtuOf(ctx, local)
	if err != nil {
		return fmt.Errorf("MTU of the interface with %s: %w", local, err)
	}
	if local.Is6() && carrier > 0 {
		carrier -= moreOverIPv6
	}
	if carrier == 0 || carrier == t.carrier {
		return nil
	}
	t.carrier, t.bridges.carrier = 0, carrier
	var errs []error
	for _, n := range t.overlays() {
		mtu := n.mtuOver(carrier)
		if err := t.resize(ctx, n, mtu); err != nil {
			errs = append(errs, fmt.Errorf("set the MTU of network %s to %d: %w", n.Name, mtu, err))
		}
	}
	if len(errs) == 0 {
		t.carrier = carrier
	}
	return errors.Join(errs...)
}

// resize changes the MTU of a network, then of the containers in it. The new
// value is recorded first, so that containers attached meanwhile get it too.
func (t *tunnels) resize(ctx context.Context, n Network, mtu int) error {
	if n.mtu() != mtu {
		t.log.Info("changed the MTU of an overlay network", "network", n.Name, "mtu", mtu, "old_mtu", n.mtu())
	}
	if n.MTU != mtu {
		n.MTU = mtu
		if err := t.bridges.record(n); err != nil {
			return err
		}
	}
	if err := t.links.ensureBridge(ctx, n); err != nil {
		return err
	}
	var errs []error
	for _, id := range t.bridges.file.get().attachedTo(n.ID) {
		errs = append(errs, t.containers.resize(ctx, id, n.ID))
	}
	return errors.Join(errs...)
}
