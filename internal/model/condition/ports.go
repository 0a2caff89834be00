// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"fmt"
	"slices"
	"time"
)

// MostListed limits the lists of Ports, which are part of a task's status.
const MostListed = 5

// Ports describes the published ports of a running task at which nothing accepts clients. It is never modified.
type Ports struct {
	Closed []ClosedPort // the first few
	Since  time.Time    // when the task's node first found any closed
	// Some means that another published port is open.
	Some bool `json:",omitzero"`
	// Instead has the first few ports of the first closed one's protocol that are open, but not published.
	Instead []uint16 `json:",omitzero"`
}

// WrongTarget reports whether the task listens on other ports, and nowhere on the first closed one.
func (p *Ports) WrongTarget() bool { return p.Closed[0].Bound == Nowhere && len(p.Instead) > 0 }

// HasRoute reports whether the port of the task's routes is among the closed ones. p may be nil.
func (p *Ports) HasRoute() bool { return p != nil && slices.ContainsFunc(p.Closed, ClosedPort.OfRoute) }

// ClosedPort is a published port, or that of a route, at whose target nothing accepts clients.
type ClosedPort struct {
	Proto             string
	Published, Target uint16
	Bound             Binding `json:",omitzero"`
}

// OfRoute reports whether it is the port of a route. Its target is then 0 if the task's node cannot tell which that is.
func (c ClosedPort) OfRoute() bool { return c.Published == 0 }

// Lack says what the task fails to do, as the cause of a failed rollout.
func (c ClosedPort) Lack() string {
	if c.Target == 0 {
		return "it has no single open port for its route"
	}
	return fmt.Sprint("it does not listen on port ", c.Target)
}

// Binding is where a task listens on a port that is closed to clients.
type Binding int

// The bindings.
const (
	Nowhere Binding = iota
	Loopback
	IPv6Only
)

// Closed is the set of pools in which a task would refuse its clients. Unlike Ports, it can be compared, as a Standing must be.
type Closed struct {
	Extent Extent           `json:",omitzero"`
	Listed [MostListed]Port `json:",omitzero"`
}

// Extent says which pools are closed.
type Extent int8

// The extents. Nodes exchange the numbers.
const (
	ListedPorts Extent = iota
	AllPorts
	AllPools // also its networks: it is a new task beside its predecessor
	NoServer // the same for any other task that has no probe, and listens on no port. Release 0.7.0 reads it as AllPorts
)

// Port is a published TCP or UDP port.
type Port struct {
	UDP    bool   `json:",omitzero"`
	Number uint16 `json:",omitzero"`
}

// Set returns the closed ports as a set. p may be nil.
func (p *Ports) Set() (c Closed) {
	if p == nil {
		return c
	}
	if !p.Some {
		return Closed{Extent: AllPorts}
	}
	for i, port := range p.Closed[:min(len(p.Closed), MostListed)] {
		c.Listed[i] = Port{UDP: port.Proto == "udp", Number: port.Published}
	}
	return c
}

// Has reports whether a pool is closed.
func (c Closed) Has(p Pool) bool {
	if p.NetworkID != "" {
		return c.Extent == AllPools || c.Extent == NoServer
	}
	return c.HasPort(Port{UDP: p.Proto == "udp", Number: p.Port.Port()})
}

// HasPort reports whether a published port is closed.
func (c Closed) HasPort(p Port) bool {
	return c.Extent != ListedPorts || p.Number != 0 && slices.Contains(c.Listed[:], p)
}
