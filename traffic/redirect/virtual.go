// SPDX-License-Identifier: BSD-2-Clause

package redirect

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"slices"
	"sync"

	"satld/network"
)

// VirtualPool shares the connections to some addresses of a network, on all ports, among
// the serving tasks of a service. Only containers in that network and the host reach it.
// All addresses are of one family, and sorted.
type VirtualPool struct {
	Service string // ID
	// Slot is set in a pool of the addresses and the task of one slot. It precedes the service's pool,
	// which has these addresses too, and gets their connections while this one has no endpoint.
	Slot      network.Slot
	Bridge    string
	Prefix    netip.Prefix // of the network
	Addrs     []netip.Addr // in Virtual.Taken or Virtual.Shared
	Endpoints []netip.Addr // empty refuses connections
}

// ID returns 16 hexadecimal digits that identify the pool, whatever its addresses are.
func (p VirtualPool) ID() string {
	sum := sha256.Sum256([]byte(p.Service + string(p.Slot) + " " + p.Prefix.String()))
	return hex.EncodeToString(sum[:8])
}

// Equal reports whether both are the same.
func (p VirtualPool) Equal(o VirtualPool) bool {
	return p.Service == o.Service && p.Slot == o.Slot && p.Bridge == o.Bridge && p.Prefix == o.Prefix && Same(p.Addrs, o.Addrs) && Same(p.Endpoints, o.Endpoints)
}

// Compare orders pools as in Virtual: those of slots before that of their service.
func (p VirtualPool) Compare(o VirtualPool) int {
	return cmp.Or(cmp.Compare(p.Service, o.Service), p.Prefix.Compare(o.Prefix), cmp.Compare(o.Slot, p.Slot))
}

// Virtual has the addresses in container networks whose packets come to the host. All
// lists are sorted.
type Virtual struct {
	Pools []VirtualPool
	// Taken are those that no container has. They refuse the connections that no pool gets.
	Taken []netip.Addr
	// Shared are those of stopping or withdrawn tasks, which keep only their open connections.
	Shared []netip.Addr
	// Diverted is the part of Shared whose tasks may return. The host's own connections still reach them,
	// because probes must.
	Diverted []netip.Addr
	// Watched lead to their tasks, but the host forwards all their packets. Some were Diverted, and the connections
	// that were redirected then still need the host. Others will be Shared soon, and pf must learn their open
	// connections: its rules cannot tell those packets from the ones of new connections.
	Watched []netip.Addr
	// Local are those of this node's containers, in the overlay networks in which one of them is Shared.
	// Only their connections to it are redirected here: other nodes redirect those of their containers.
	Local []netip.Addr
	// Relayed are those that also get packets from other nodes, which have no daemon to redirect them. They are
	// Taken, Shared or Watched, and not in Local.
	Relayed []netip.Addr
	// ServerPorts are those from FirstClientPort on at which a Shared address gets connections. To pf, packets for
	// the others are answers to the stopping task.
	ServerPorts []uint16
}

// FirstClientPort is where a jail begins to choose source ports, by default (net.inet.ip.portrange).
const FirstClientPort = 10000

// Equal reports whether both are the same.
func (v Virtual) Equal(o Virtual) bool {
	return Same(v.Taken, o.Taken) && Same(v.Shared, o.Shared) && Same(v.Diverted, o.Diverted) && Same(v.Watched, o.Watched) && Same(v.Local, o.Local) &&
		Same(v.Relayed, o.Relayed) && slices.Equal(v.ServerPorts, o.ServerPorts) && slices.EqualFunc(v.Pools, o.Pools, VirtualPool.Equal)
}

// family returns the part for IPv6, or that for IPv4.
func (v Virtual) family(ipv6 bool) Virtual {
	of := func(addrs []netip.Addr) []netip.Addr {
		return slices.DeleteFunc(slices.Clone(addrs), func(a netip.Addr) bool { return a.Is6() != ipv6 })
	}
	pools := slices.DeleteFunc(slices.Clone(v.Pools), func(p VirtualPool) bool { return p.Prefix.Addr().Is6() != ipv6 })
	return Virtual{Pools: pools, Taken: of(v.Taken), Shared: of(v.Shared), Diverted: of(v.Diverted), Watched: of(v.Watched), Local: of(v.Local), Relayed: of(v.Relayed), ServerPorts: v.ServerPorts}
}

// Outdates reports whether connections that were made under the old rules may have to be cut.
func (v Virtual) Outdates(old Virtual) bool {
	return adds(old.Taken, v.Taken) || adds(old.Shared, v.Shared) || adds(v.endpoints(), old.endpoints())
}

// Revives reports whether a VirtualFlow of the old rules may select connections that are valid now.
func (v Virtual) Revives(old Virtual) bool {
	return adds(v.Taken, old.Taken) || adds(slices.Concat(v.Taken, v.Shared), old.Shared) || adds(old.endpoints(), v.endpoints())
}

func (v Virtual) endpoints() (all []netip.Addr) {
	for _, p := range v.Pools {
		all = append(all, p.Endpoints...)
	}
	return all
}

// adds reports whether now has an address that old lacks.
func adds(old, now []netip.Addr) bool {
	old = slices.SortedFunc(slices.Values(old), netip.Addr.Compare)
	return slices.ContainsFunc(now, func(a netip.Addr) bool { return !has(old, a) })
}

func has(sorted []netip.Addr, a netip.Addr) bool {
	_, found := slices.BinarySearchFunc(sorted, a, netip.Addr.Compare)
	return found
}

// VirtualFlow selects the connections to virtual addresses that no longer lead where the rules
// say. As it sees all connections, it also learns which addresses are in use.
type VirtualFlow struct {
	// Partial means that no address was taken since the last flow, and that Used may be incomplete. Then
	// only UDP, half-open and aborted connections need a look.
	Partial bool

	rules     Virtual
	endpoints map[netip.Addr][]netip.Addr // by virtual address

	mu   sync.Mutex
	used []netip.Addr
}

// NewVirtualFlow returns the flow for the rules in force.
func NewVirtualFlow(v Virtual) *VirtualFlow {
	f := &VirtualFlow{rules: v, endpoints: make(map[netip.Addr][]netip.Addr)}
	for _, p := range v.Pools {
		for _, a := range p.Addrs {
			f.endpoints[a] = p.Endpoints // the service's pool is the last, and has all that are valid
		}
	}
	return f
}

func (f *VirtualFlow) selects(c Connection) bool {
	dialled, answers := c.Dialled.Addr(), c.Answers.Addr()
	taken := has(f.rules.Taken, dialled)
	switch {
	case has(f.rules.Watched, dialled): // it may have been redirected while the address was Diverted
		return dialled != answers && (c.Proto == "udp" || has(f.rules.Taken, answers))
	case !taken && !has(f.rules.Shared, dialled):
		return false
	case dialled == answers: // made to the container that had the address
		return taken || c.Proto == "udp" || c.Closed || c.Aborted
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if i, known := slices.BinarySearchFunc(f.used, dialled, netip.Addr.Compare); !known {
		f.used = slices.Insert(f.used, i, dialled)
	}
	return !has(f.endpoints[dialled], answers) && (c.Proto == "udp" || c.HalfOpen || c.Aborted || has(f.rules.Taken, answers))
}

// Shared returns Virtual.Shared of its rules.
func (f *VirtualFlow) Shared() []netip.Addr { return f.rules.Shared }

// Used returns the addresses through which connections were redirected, of those seen so far.
func (f *VirtualFlow) Used() []netip.Addr {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.used)
}
