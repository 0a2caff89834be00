// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
)

const (
	vxlanHeaders = 50 // bytes that VXLAN adds to a packet over IPv4 (RFC 7348)
	moreOverIPv6 = 20 // bytes by which a header of IPv6 is longer

	// wireGuardHeaders is what WireGuard adds to a datagram over IPv4, in bytes. It also pads
	// the datagram to a multiple of wireGuardBlock.
	wireGuardHeaders = 60
	wireGuardBlock   = 16

	// ethernetMTU is that of an ordinary Ethernet.
	ethernetMTU = 1500
	// MinMTU is a size that every host accepts (RFC 791).
	MinMTU = 576
	// MaxMTU is the size of the largest IPv4 packet.
	MaxMTU = 65535
	// minIPv6MTU is the least that IPv6 needs (RFC 8200). On a carrier that is too small for
	// it, the tunnel's datagrams are fragmented.
	minIPv6MTU = 1280
)

// mtu returns the network's MTU in bytes, or 0 for the system's default.
func (n Network) mtu() int {
	if n.VNI != 0 {
		return cmp.Or(n.MTU, hostMTU{}.overlay(n))
	}
	return cmp.Or(n.MTU, n.UplinkMTU)
}

// leastMTU returns the MTU below which the network does not follow the host.
func (n Network) leastMTU() int {
	if n.Subnet6.IsValid() {
		return minIPv6MTU
	}
	return MinMTU
}

// payload returns what the headers of an overlay network leave of a datagram over IPv4.
func (n Network) payload(size int) int {
	if n.Encrypted {
		size = (size - wireGuardHeaders) / wireGuardBlock * wireGuardBlock
	}
	return size - vxlanHeaders
}

// CheckMTU returns an error if the MTU that a user chose is too small for the network.
func (n Network) CheckMTU() error {
	if left := n.payload(n.CarrierMTU); n.CarrierMTU != 0 && left < n.leastMTU() {
		return fmt.Errorf("MTU %d is too small: the tunnel's headers leave %d bytes for containers, which need %d", n.CarrierMTU, max(left, 0), n.leastMTU())
	}
	if n.MTU != 0 && n.Subnet6.IsValid() && n.MTU < minIPv6MTU {
		return fmt.Errorf("MTU %d is too small: IPv6 needs %d", n.MTU, minIPv6MTU)
	}
	return nil
}

// hostMTU has the MTUs from which those of the networks follow. Each is 0 if it is unknown or not set.
type hostMTU struct {
	configured int  // for the default network
	uplink     int  // of the default route
	carrier    int  // of the interface that carries the tunnels
	overIPv6   bool // the tunnels use IPv6
}

// overlay returns the MTU of an overlay network.
func (h hostMTU) overlay(n Network) int {
	size := min(cmp.Or(n.CarrierMTU, h.carrier, ethernetMTU), MaxMTU)
	if h.overIPv6 {
		size -= moreOverIPv6
	}
	return max(n.payload(size), n.leastMTU())
}

// fit returns the network with the MTU that it should have. A bridge network does not follow an
// uplink with jumbo frames, because the paths beyond it rarely have them.
func (h hostMTU) fit(n Network) Network {
	if n.VNI != 0 {
		if h.carrier != 0 {
			n.MTU = h.overlay(n)
		}
		return n
	}
	had := n.mtu()
	if n.ID == DefaultID {
		n.MTU = h.configured
	}
	allowed := min(max(cmp.Or(h.uplink, n.UplinkMTU, ethernetMTU), n.leastMTU()), ethernetMTU)
	if n.MTU == 0 && (had != 0 || allowed != ethernetMTU) {
		n.UplinkMTU = allowed
	}
	return n
}

// resizer adapts networks and their containers to the MTUs of the host.
type resizer struct {
	bridges    *bridges // its mutex guards unfinished
	containers *containers
	unfinished map[string]bool // IDs of networks in which a link may still have another MTU
}

// followUplink adapts the networks of this node only. Without a default route, they keep their MTU.
func (r *resizer) followUplink(ctx context.Context) error {
	b := r.bridges
	uplink, err := b.links.uplinkMTU(ctx)
	if err != nil {
		err = fmt.Errorf("read the MTU of the default route: %w", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mtu.uplink = cmp.Or(uplink, b.mtu.uplink)
	return errors.Join(err, r.adapt(ctx, false))
}

// followCarrier adapts the overlay networks to the interface with the local address. Without such
// an interface, or if it is a loopback, they keep their MTU. The caller holds the mutex.
func (r *resizer) followCarrier(ctx context.Context, local netip.Addr) error {
	b := r.bridges
	carrier, err := b.links.mtuOf(ctx, local)
	if err != nil {
		return fmt.Errorf("MTU of the interface with %s: %w", local, err)
	}
	if carrier == 0 {
		return nil
	}
	b.mtu.carrier, b.mtu.overIPv6 = carrier, local.Is6()
	return r.adapt(ctx, true)
}

// adapt resizes the overlay networks, or the others.
func (r *resizer) adapt(ctx context.Context, overlays bool) error {
	var errs []error
	for _, old := range Bridged(r.bridges.List()) {
		n := r.bridges.mtu.fit(old)
		if (n.VNI != 0) != overlays || n.mtu() == 0 || n == old && !r.unfinished[n.ID] {
			continue
		}
		if err := r.resize(ctx, old, n); err != nil {
			r.unfinished[n.ID] = true
			errs = append(errs, fmt.Errorf("set the MTU of network %s to %d: %w", n.Name, n.mtu(), err))
		} else {
			delete(r.unfinished, n.ID)
		}
	}
	return errors.Join(errs...)
}

// resize changes the MTU of a network, then of the containers in it. The new
// value is recorded first, so that containers attached meanwhile get it too.
func (r *resizer) resize(ctx context.Context, old, n Network) error {
	b := r.bridges
	if n.mtu() != old.mtu() {
		b.log.Info("changed the MTU of a network", "network", n.Name, "mtu", n.mtu(), "old_mtu", cmp.Or(old.mtu(), ethernetMTU))
	}
	if n != old {
		if err := b.record(n); err != nil {
			return err
		}
	}
	if err := b.links.ensureBridge(ctx, n); err != nil {
		return err
	}
	var errs []error
	for _, id := range b.file.get().attachedTo(n.ID) {
		errs = append(errs, r.containers.resize(ctx, id, n.ID))
	}
	return errors.Join(errs...)
}
