// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/containerd/errdefs"

	"satld/internal/host/finding"
	"satld/internal/model/reason"
	"satld/network/internal/pathprobe"
)

// A network of driver macvlan makes its containers machines on a LAN. It has no bridge of ours, and the host neither
// routes nor filters for it. On FreeBSD a container's epair is a member of the administrator's bridge. On Linux its
// interface is a macvlan on the parent, which is a bridge or an interface. The cluster assigns the addresses.

const lanTopic finding.Topic = "LAN addresses"

// OnLAN reports whether the network has the driver macvlan.
func (n Network) OnLAN() bool { return n.Parent != "" }

// ClusterAssigns reports whether the cluster assigns the addresses of containers, and not this node.
func (n Network) ClusterAssigns() bool { return n.VNI != 0 || n.OnLAN() }

// Bridged returns the networks that have a bridge of this node.
func Bridged(all []Network) []Network { return slices.DeleteFunc(slices.Clone(all), Network.OnLAN) }

// NodeAddr returns the address at which a container reaches its node. It is invalid if the container has no
// network, or only LANs.
func NodeAddr(attachments []Attachment) netip.Addr {
	for _, a := range attachments {
		if !a.LAN {
			return a.Gateway
		}
	}
	return netip.Addr{}
}

// lan is what links need to put containers on a LAN.
type lan interface {
	// checkParent returns an error, with what to do, if containers cannot be attached to a network's parent.
	checkParent(ctx context.Context, n Network) error
	// whoHas returns who answers for an address at a parent or on this host, or "".
	whoHas(ctx context.Context, parent string, addr netip.Addr) (string, error)
	// announceOnLAN tells the LAN where a container's addresses are now.
	announceOnLAN(w wire) error
}

// lanFrames implements the part of lan that is the same on both systems.
type lanFrames struct{}

func (lanFrames) whoHas(ctx context.Context, parent string, addr netip.Addr) (string, error) {
	own, err := net.InterfaceAddrs()
	if err != nil {
		return "", fmt.Errorf("list the host's addresses: %w", err)
	}
	for _, a := range own {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr() == addr {
			return "this host", nil
		}
	}
	if !addr.Is4() {
		return "", nil
	}
	link, err := findInterface(parent)
	if err != nil {
		return "", fmt.Errorf("find %s: %w", parent, err)
	}
	// An ARP probe has no sender's address, so it changes no cache (RFC 5227).
	broadcast := station{addr, net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}}
	probe := arpFrame(link.HardwareAddr, arpRequest, station{netip.IPv4Unspecified(), link.HardwareAddr}, broadcast)
	mac, err := pathprobe.Owner(ctx, parent, probe, addr)
	if mac == nil {
		return "", err
	}
	return "the machine with MAC address " + mac.String(), nil
}

func (lanFrames) announceOnLAN(w wire) error {
	link, err := findInterface(w.Bridge)
	if err != nil {
		return fmt.Errorf("find %s: %w", w.Bridge, err)
	}
	// Switches learn from the sender where the container is. FreeBSD puts in the bridge's address, but a jail's kernel also announces it.
	if link.HardwareAddr, err = net.ParseMAC(w.MAC); err != nil {
		return err
	}
	err = announce(link, w.Addr.Addr(), "")
	if w.Addr6.IsValid() {
		err = errors.Join(err, announce(link, w.Addr6.Addr(), ""))
	}
	return err
}

// completeLAN is bridges.complete for a network on a LAN. The host may have an address in its subnet.
func (b *bridges) completeLAN(ctx context.Context, n Network) (Network, error) {
	others := Bridged(b.List())
	if _, err := chooseSubnet(n.Subnet, b.pool, others, nil); err != nil {
		return n, fmt.Errorf("network %s: %w", n.Name, err)
	}
	if err := n.checkIPv6(others, nil); err != nil {
		return n, err
	}
	if !n.Gateway.IsValid() {
		n.Gateway = gatewayOf(n.Subnet)
	}
	return n, b.links.checkParent(ctx, n) // before it is recorded
}

// lanAddr6 returns the IPv6 address of a container that has chosen none. It ends in the container's IPv4 address, as far as
// the range has room, so that no two nodes pick the same. It is invalid if the network has no IPv6 subnet.
func (n Network) lanAddr6(addr netip.Addr) netip.Addr {
	from := n.Subnet6
	if n.Range6.IsValid() {
		from = n.Range6
	}
	if !from.IsValid() {
		return netip.Addr{}
	}
	kept := netip.PrefixFrom(addr, max(0, from.Bits()-96))
	return OverlayAddr6(kept, from, addr)
}

// CheckPlaces returns an error if a container could not take its places on LANs. It takes no address.
func (c *containers) CheckPlaces(ctx context.Context, places []Place) error {
	for _, p := range places {
		if err := c.checkUnused(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// checkUnused returns an error if another machine has an address that a container is about to take on a LAN.
// That may be the same task on a node that was given up for lost.
func (c *containers) checkUnused(ctx context.Context, p Place) error {
	s := c.file.get()
	n := s.Networks[p.NetworkID].Network
	if !n.OnLAN() {
		return nil
	}
	if err := c.links.checkParent(ctx, n); err != nil {
		return err
	}
	for _, addr := range []netip.Addr{p.Addr, p.Addr6} {
		_, _, held := s.holder(addr)
		if wasOurs := held || time.Since(s.Released[addr]) < reuseDelay; wasOurs || !addr.IsValid() {
			continue // asking would lengthen the outage of an update
		}
		owner, err := c.links.whoHas(ctx, n.Parent, addr)
		if err != nil {
			return fmt.Errorf("network %s: ask who has %s: %w", n.Name, addr, err)
		}
		if owner != "" {
			return fmt.Errorf("network %s: address %s%v%s: %w", n.Name, addr, reason.AddressTaken, owner, errdefs.ErrConflict)
		}
	}
	return nil
}

// macHolder returns the address of the container that has a MAC address on a LAN, or an invalid one.
func (s *state) macHolder(networkID, mac string) netip.Addr {
	if mac == "" || !s.Networks[networkID].OnLAN() {
		return netip.Addr{}
	}
	for _, attachments := range s.Leases {
		for _, a := range attachments {
			if a.NetworkID == networkID && a.MAC == mac {
				return a.Addr.Addr()
			}
		}
	}
	return netip.Addr{}
}

// announceOnLANs replaces what the neighbours of a container remember about its addresses. If that
// fails, they learn it when their entries expire.
func (c *containers) announceOnLANs(containerID string, wires []wire) {
	for _, w := range wires {
		if !w.LAN {
			continue
		}
		if err := c.links.announceOnLAN(w); err != nil {
			c.log.Warn("cannot announce address on the LAN", "container", containerID, "addr", w.Addr.Addr(), "err", err)
		}
	}
}

// parentFindings returns a warning for each network whose parent is missing or unfit.
func parentFindings(ctx context.Context, host lan, nets []Network) (out []finding.Finding) {
	for _, n := range nets {
		if !n.OnLAN() {
			continue
		}
		var unfit parentError
		switch err := host.checkParent(ctx, n); {
		case errors.As(err, &unfit):
			out = append(out, lanTopic.Warning(unfit.text, unfit.fix))
		case err != nil:
			out = append(out, lanTopic.Unchecked(err))
		default:
			out = append(out, lanTopic.OK(fmt.Sprintf("network %s is on %s", n.Name, n.Parent)))
		}
	}
	return out
}

// parentError says why the parent of a network is unfit.
type parentError struct {
	text string
	fix  string // a command line, or ""
}

func unfitParent(n Network, problem, fix string) error {
	return parentError{fmt.Sprintf("network %s: its parent %s %s", n.Name, n.Parent, problem), fix}
}

func (e parentError) Error() string { return lanTopic.Warning(e.text, e.fix).String() }

// InvalidParameter marks the error for errdefs.
func (parentError) InvalidParameter() {}
