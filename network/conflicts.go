// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/containerd/errdefs"
)

// usedPrefix is an address range or a route of the host that is not ours.
type usedPrefix struct {
	Prefix netip.Prefix
	By     string // such as "interface docker0" or "a route through interface eth0"
	Routed bool   // not on-link: it leads to a gateway or discards packets
}

// catchAll reports whether a route is wider than every private range. Like the default route, it
// says nothing about which addresses exist: VPNs install 0.0.0.0/1 and 128.0.0.0/1.
func catchAll(route netip.Prefix) bool { return route.Bits() < 8 }

// obstructs reports whether a bridge cannot have the subnet. The bridge's route takes
// precedence over a wider one to a gateway, but not over one inside the subnet.
func (u usedPrefix) obstructs(subnet netip.Prefix) bool {
	return u.Prefix.Overlaps(subnet) && (!u.Routed || u.Prefix.Bits() >= subnet.Bits())
}

// Conflict is a network or route of the host that overlaps addresses of this node.
type Conflict struct {
	What  string // "network pool", "overlay pool" or "network web"
	Ours  netip.Prefix
	Host  netip.Prefix
	By    string // "interface podman0"
	Fatal bool   // Open fails
	Fix   string // what an operator can do

	free netip.Prefix // a network pool that the next start could change to; invalid if there is none
}

// String describes the overlap.
func (c Conflict) String() string {
	return fmt.Sprintf("%s %s overlaps %s (%s)", c.What, c.Ours, c.Host, c.By)
}

// conflicts returns each overlap once.
func (l layout) conflicts() (out []Conflict) {
	for _, u := range l.used {
		c, found := l.conflict(u)
		c.Host, c.By = u.Prefix, u.By
		// An interface also has routes to its network and its address.
		repeats := func(o Conflict) bool { return o.Ours == c.Ours && contains(o.Host, c.Host) }
		if found && !slices.ContainsFunc(out, repeats) {
			out = append(out, c)
		}
	}
	return out
}

// conflict returns what a prefix of the host overlaps.
//
// A pool that the node already has is only refused if the default network's bridge is missing, as
// after a reboot, and would cut the host off from the other network. Otherwise a refusal would
// avoid nothing, and leave running tasks without a daemon.
func (l layout) conflict(u usedPrefix) (Conflict, bool) {
	own := ownSubnet(l.Network)
	if !u.Routed && u.Prefix.Overlaps(l.Network) || u.obstructs(own) {
		c := Conflict{What: "network pool", Ours: l.Network, Fix: "choose another with --network-pool or network_pool"}
		c.Fatal = !u.Routed && (l.Network != l.kept || !l.bridged && u.Prefix.Overlaps(own))
		if c.free, _ = l.freePool(); c.free.IsValid() {
			c.Fix += ", such as " + c.free.String()
		}
		if l.occupied && !c.Fatal {
			c.Fix, c.free = "change that network, or remove this node's containers and "+c.Fix, netip.Prefix{}
		}
		return c, true
	}
	for _, n := range l.networks {
		if n.ID != DefaultID && u.obstructs(n.Subnet) {
			return Conflict{What: "network " + n.Name, Ours: n.Subnet, Fix: "create the network again with another --subnet"}, true
		}
	}
	c := Conflict{What: "overlay pool", Ours: l.Overlay, Fix: "give overlay networks a free --subnet, or create the cluster with another --overlay-pool"}
	return c, l.overlayChosen && !u.Routed && u.Prefix.Overlaps(firstOverlays(l.Overlay))
}

// refusal returns ErrConflict for the first fatal conflict.
func (l layout) refusal() error {
	for _, c := range l.conflicts() {
		if c.Fatal {
			return fmt.Errorf("%s: %s: %w", c, c.Fix, errdefs.ErrConflict)
		}
	}
	return nil
}

// contains reports whether all addresses of inner are in outer.
func contains(outer, inner netip.Prefix) bool {
	return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr())
}
