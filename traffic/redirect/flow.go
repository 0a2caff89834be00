// SPDX-License-Identifier: BSD-2-Clause

package redirect

import (
	"net/netip"
	"slices"
)

// Flow selects connections through a published port that should be cut.
//
// With an Endpoint, these are the connections to it. Without one, these are the
// connections to anything but the endpoints in Keep: to endpoints that left the pool,
// and to the host itself, if they were made before the port had a rule.
type Flow struct {
	Key
	Endpoint netip.AddrPort
	Keep     []netip.AddrPort // only without Endpoint
	All      bool             // established TCP too: the endpoint's process has ended
	// Joined has the endpoints that have just entered a UDP pool. A reply that one of them sent
	// after an earlier cut was tracked as a flow from inside, which can capture later replies.
	Joined []netip.AddrPort
	// Filled is set if a TCP pool was empty. The connections that it has refused can capture new ones.
	Filled bool
	// Virtual selects connections to virtual addresses instead. The other fields are zero then.
	Virtual *VirtualFlow
	// Lost selects all connections that lead to this address, of a task on a lost machine. The other fields are zero then.
	Lost netip.Addr
	// Again is set if the same connections were cut before. It then only matters for one that began during that change of the rules.
	Again bool
}

// Connection is a connection that the packet filter tracks.
type Connection struct {
	Proto    string
	Dialled  netip.AddrPort // what the client connected to
	Answers  netip.AddrPort // the other end: an endpoint, or Dialled itself if nothing redirected it
	HalfOpen bool           // TCP: no answer yet
	Closed   bool           // TCP: the client has closed it, and its state would capture the next one from that port
	Aborted  bool           // TCP: a reset has ended it, and its state would capture the next one from that port
}

// HostView is what Selects needs to know about the host, to tell connections through
// published ports from others.
type HostView struct {
	Local   func(netip.Addr) bool // reports whether the host has the address
	Subnets []Subnet              // the container networks
}

// InSubnets reports whether the address is in a container network.
func (h HostView) InSubnets(a netip.Addr) bool {
	return slices.ContainsFunc(h.Subnets, func(s Subnet) bool { return s.Prefix.Contains(a) })
}

// Selects reports whether the connection should be cut.
//
// UDP is always cut: each packet renews the filter's state, which would never expire.
// Established TCP (and SCTP) is cut only with All. Connections that only pass through
// the host, or that another program redirected, are never cut.
func (f Flow) Selects(c Connection, h HostView) bool {
	if f.Virtual != nil {
		return f.Virtual.selects(c)
	}
	if f.Lost.IsValid() {
		return c.Answers.Addr() == f.Lost
	}
	if c.Proto != f.Proto || c.Dialled.Port() != f.Published {
		return false
	}
	if f.IPv6() != c.Dialled.Addr().Is6() {
		return false
	}
	if f.AnyHost() && !h.Local(c.Dialled.Addr()) || !f.AnyHost() && c.Dialled.Addr() != f.HostIP {
		return false
	}
	if !f.All && f.Proto != "udp" && !c.HalfOpen && !c.Aborted {
		return false
	}
	switch {
	case f.Endpoint.IsValid():
		return c.Answers == f.Endpoint
	case slices.Contains(f.Keep, c.Answers):
		return false
	case c.Answers == c.Dialled: // not redirected: only these states outlive a new rule
		return f.Proto == "udp" || c.Aborted
	}
	return h.InSubnets(c.Answers.Addr())
}

// FlowSet selects the connections of several flows. It compares a connection with no flow of another published port.
type FlowSet struct {
	anyPort []Flow
	byPort  map[uint16][]Flow
}

// NewFlowSet returns the set of flows.
func NewFlowSet(flows []Flow) FlowSet {
	s := FlowSet{byPort: make(map[uint16][]Flow)}
	for _, f := range flows {
		if f.Virtual != nil || f.Lost.IsValid() {
			s.anyPort = append(s.anyPort, f)
		} else {
			s.byPort[f.Published] = append(s.byPort[f.Published], f)
		}
	}
	return s
}

// Selects reports whether any of the flows selects the connection.
func (s FlowSet) Selects(c Connection, h HostView) bool {
	return s.containsFunc(c.Dialled.Port(), func(f Flow) bool { return f.Selects(c, h) })
}

// containsFunc reports whether any of the flows that concern a port matches.
func (s FlowSet) containsFunc(port uint16, match func(Flow) bool) bool {
	return slices.ContainsFunc(s.anyPort, match) || slices.ContainsFunc(s.byPort[port], match)
}
