// SPDX-License-Identifier: BSD-2-Clause

// Package network connects the containers of this node. It creates bridges,
// namespaces and links, and assigns addresses. It publishes no ports, writes no
// packet filter rules and answers no names.
//
// Each network is a bridge with a subnet. The node's own network, DefaultID, has
// the start of the node's pool. Others get a free /24 from the rest, unless the
// user chose a subnet. IPv6 is optional, and for Linux only: see ipv6.go.
//
// Everything that is created on the host carries a mark derived from the state
// directory: in its alias on Linux, in its description and group on FreeBSD.
// Several daemons on a host therefore never touch each other's interfaces, and
// after a crash the next daemon finds what the last one created.
//
// Addresses are claimed for services and for the names of plain containers (Claim). Claims are in
// the file of the leases, so the next daemon needs no cluster to know them. The host answers ARP
// and neighbour discovery for claimed addresses that no container has, and announces them. That
// of a stopping task is only announced, so that the host can forward its open connections to it.
//
// The tunnels of encrypted networks are in a network stack of their own (Underlay), whose only way
// out are WireGuard interfaces. Nothing can leave in plain text, and no forged frame can enter.
//
// A network of driver macvlan has no bridge of ours: its containers are machines on a LAN (lan.go).
//
// A Manager consists of bridges (the networks), containers (their links and
// addresses), tunnels (to other nodes), a takeover (of virtual addresses) and a
// stateFile. What differs between Linux and FreeBSD is behind the interface links.
package network

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
)

// DefaultID is the ID of the node's own network, which is the same on every
// node.
const DefaultID = "satldefaultnetwork0000000"

// HostID is the ID of the host network.
const HostID = "satlhostnetwork0000000000"

// NoneID is the ID of the network "none", whose containers have no interface but lo.
const NoneID = "satlnonenetwork0000000000"

// Network is a bridge network on this node. Its values can be compared.
type Network struct {
	ID       string       // ID in the store, or DefaultID
	Name     string       // name given by the user
	Bridge   string       // interface name, at most 15 characters
	Subnet   netip.Prefix // 10.88.0.0/20
	Gateway  netip.Addr   // the bridge's address: default route and DNS server of its tasks
	Range    netip.Prefix // part of Subnet from which this node picks addresses; invalid: all of it
	Reserved string       `json:",omitempty"` // addresses that are never picked, separated by spaces
	Internal bool         // no route out
	Subnet6  netip.Prefix `json:",omitzero"`  // for IPv6 addresses of containers, or invalid
	Range6   netip.Prefix `json:",omitzero"`  // part of Subnet6 from which addresses are picked; invalid: all of it
	Gateway6 netip.Addr   `json:",omitzero"`  // the bridge's address in Subnet6
	App      string       `json:",omitempty"` // the application (stack or Compose project) that created it
	// VNI is the VXLAN identifier of an overlay network, or 0 for a network of
	// this node only. An overlay network must have a Subnet and a Gateway, which
	// is another address on each node.
	VNI uint32
	// Port is the UDP port of an overlay network's tunnels, or 0 for vxlanPort.
	Port int `json:",omitempty"`
	// Encrypted means that the tunnels of an overlay network are in the Underlay.
	Encrypted bool `json:",omitempty"`
	// Isolated keeps containers on this node from reaching each other.
	Isolated bool
	// MTU is the MTU in bytes that the user chose, or 0 to follow the uplink. In an overlay
	// network it is derived, and 0 while that is unknown: SetPeers sets it, and Ensure keeps it.
	MTU int `json:",omitempty"`
	// UplinkMTU applies if MTU is 0, except in an overlay network. The Manager sets it. 0 is the
	// system's default.
	UplinkMTU int `json:",omitempty"`
	// CarrierMTU is the MTU between nodes that the user chose for an overlay network, or 0 for that
	// of the node's interface. The tunnel's headers are subtracted from it.
	CarrierMTU int `json:",omitempty"`
	// Parent is the host's interface that leads to the LAN of a network of driver macvlan. Such a network
	// has no Bridge, and its Gateway is the LAN's router.
	Parent string `json:",omitempty"`
}

// reserved reports whether containers only get an address if they ask for it.
func (n Network) reserved(a netip.Addr) bool {
	return a == n.Gateway || n.Reserved != "" && slices.Contains(strings.Fields(n.Reserved), a.String())
}

func (n Network) port() int { return cmp.Or(n.Port, vxlanPort) }

// update returns the settings of an existing network after another call of
// Ensure. Its name can change, but not its addresses; only the cluster may assign
// another address in an overlay network to this node.
func (n Network) update(to Network) (Network, error) {
	if to.VNI == 0 || to.VNI != n.VNI || to.Subnet != n.Subnet {
		if to.Subnet.IsValid() && to.Subnet != n.Subnet || to.Gateway.IsValid() && to.Gateway != n.Gateway || to.Internal != n.Internal || to.VNI != n.VNI {
			return n, fmt.Errorf("network %s exists with subnet %s, gateway %s, internal %t: %w", n.Name, n.Subnet, n.Gateway, n.Internal, errdefs.ErrConflict)
		}
		to.Subnet, to.Gateway, to.Range, to.Reserved, to.Isolated = n.Subnet, n.Gateway, n.Range, n.Reserved, n.Isolated
		to.Subnet6, to.Range6, to.Gateway6 = n.Subnet6, n.Range6, n.Gateway6
	}
	to.Bridge, to.MTU, to.UplinkMTU, to.App = n.Bridge, n.MTU, n.UplinkMTU, cmp.Or(to.App, n.App)
	return to, nil
}

// Place selects a network to attach to, and the addresses to use there.
type Place struct {
	NetworkID string
	Addr      netip.Addr // invalid: the node picks one, unless Network.ClusterAssigns
	Addr6     netip.Addr // invalid: the node picks one if the network has an IPv6 subnet; follows from Addr in overlay networks
	MAC       string     // "": derived from Addr
	LinkLocal string     // further addresses in 169.254.0.0/16, separated by spaces; Linux only
	// Priority decides which network has the container's default route: the one with
	// the highest priority, and of several a LAN, or else the first. Internal networks never have it.
	Priority int
	Owner    Owner // for whom the address is kept after the container's end; optional
}

// Anywhere returns a Place in each network with an address that the node picks.
func Anywhere(networkIDs ...string) []Place {
	places := make([]Place, 0, len(networkIDs))
	for _, id := range networkIDs {
		places = append(places, Place{NetworkID: id})
	}
	return places
}

// Peer is an address of an overlay network on another node. If the network has an IPv6 subnet,
// the peer also has the address that Network.addr6 returns.
type Peer struct {
	Addr netip.Addr
	Host netip.Addr // the node's own address, outside the overlay
}

// Attachment is a container's interface in a network. The first one of a container
// has its default route, unless all its networks are internal.
type Attachment struct {
	NetworkID string
	Addr      netip.Prefix // the container's address with the subnet's prefix length
	Addr6     netip.Prefix `json:",omitzero"` // invalid without IPv6
	Gateway   netip.Addr
	Gateway6  netip.Addr `json:",omitzero"` // invalid without IPv6
	MAC       string
	Interface string // name inside the container: eth0, eth1, ...
	LinkLocal string `json:",omitempty"` // see Place
	LAN       bool   `json:",omitempty"` // see Network.OnLAN
}
