// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
)

const vxlanPort = 4789 // RFC 7348

// tunnels connects the overlay networks of this node to other nodes.
type tunnels struct {
	bridges *bridges // its mutex guards the tunnels
	resizer *resizer
	links   links
	inlets  atomic.Pointer[Inlets]
	freeBSD atomic.Pointer[[]netip.Addr]
}

// SetFreeBSDHosts names the hosts of peers that run FreeBSD, for later calls of SetPeers. It never waits.
//
// Between virtual machines of one hypervisor, nothing computes an offloaded checksum. The packet only
// has a mark, which FreeBSD's vxlan(4) discards. A tunnel with such a peer therefore computes them itself.
func (t *tunnels) SetFreeBSDHosts(hosts []netip.Addr) { t.freeBSD.Store(&hosts) }

func (t *tunnels) onFreeBSD(p Peer) bool {
	hosts := t.freeBSD.Load()
	return hosts != nil && slices.Contains(*hosts, p.Host)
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
	return errors.Join(t.resizer.followCarrier(ctx, local), t.connect(ctx, t.overlays(), false, local, peers), t.findInlets(ctx))
}

// SetEncryptedPeers is like SetPeers for encrypted networks. local and the hosts of the
// peers are addresses in the Underlay. Without a local address, the networks have no tunnels.
func (t *tunnels) SetEncryptedPeers(ctx context.Context, local netip.Addr, peers map[string][]Peer) error {
	t.bridges.mu.Lock()
	defer t.bridges.mu.Unlock()
	return t.connect(ctx, t.overlays(), true, local, peers)
}

// UpdatePeers is like SetPeers, or SetEncryptedPeers, for only the networks that are keys of peers.
func (t *tunnels) UpdatePeers(ctx context.Context, encrypted bool, local netip.Addr, peers map[string][]Peer) error {
	t.bridges.mu.Lock()
	defer t.bridges.mu.Unlock()
	changed := slices.DeleteFunc(t.overlays(), func(n Network) bool { _, has := peers[n.ID]; return !has })
	err := t.connect(ctx, changed, encrypted, local, peers)
	hadNoTunnel := func(n Network) bool { return !n.Encrypted && !slices.Contains(t.Inlets().VNIs, n.VNI) }
	if !encrypted && slices.ContainsFunc(changed, hadNoTunnel) {
		err = errors.Join(err, t.findInlets(ctx))
	}
	return err
}

// connect connects those of some networks that are encrypted, or those that are not.
func (t *tunnels) connect(ctx context.Context, networks []Network, encrypted bool, local netip.Addr, peers map[string][]Peer) error {
	var errs []error
	for _, n := range networks {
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
		err := t.links.tunnel(ctx, n, local, of)
		if err == nil && slices.ContainsFunc(of, t.onFreeBSD) {
			err = t.links.stopOffload(t.bridges.mark.tunnel(n.ID))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("network %s: %w", n.Name, err))
		}
	}
	return errors.Join(errs...)
}

// overlays returns the networks that span several nodes.
func (t *tunnels) overlays() []Network {
	return slices.DeleteFunc(t.bridges.List(), func(n Network) bool { return n.VNI == 0 })
}
