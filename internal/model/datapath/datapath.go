// SPDX-License-Identifier: BSD-2-Clause

// Package datapath checks whether the tunnels of overlay networks carry packets to another node.
//
// A probe is a packet for an address on that node, of a task or of the node itself. The kernel there
// answers, so the node's daemon may be of any release. Package pathprobe sends them.
package datapath

import (
	"net/netip"
	"slices"
)

// Kind is what decides whether the packets of an overlay network pass between two nodes. One network of
// a kind stands for all.
type Kind struct {
	Encrypted bool `json:",omitempty"`
	Port      int  // UDP, between the nodes; the first of three if it is encrypted
	MTU       int  `json:",omitempty"` // inside the network
}

// Loss says which packets a path loses, in either direction. Nodes exchange it as a number.
type Loss int

// The losses, in rising order.
const (
	None  Loss = iota
	Large      // those of the network's full MTU
	All
)

// Target is an address on another node.
type Target struct {
	NetworkID string
	Addr      netip.Addr // IPv4
}

// Form is the kind of packet that a probe is.
type Form int

// The forms.
const (
	LargeEcho Form = iota // an ICMP echo request of the network's MTU, whose reply is as large
	SmallEcho
	SYN // for a closed TCP port, in case a firewall drops ICMP
)

// Probe is one packet that a target answers.
type Probe struct {
	Target
	Form Form
}

// How many rounds of probes in a row change the verdict on a path. With 5 % of the packets lost in each
// direction, and only one target that answers, the large probes of all rounds are lost once in a million times.
const (
	roundsToWorsen  = 6
	roundsToImprove = 3
)

// State is what is known about the path to a node. The zero value is a path that works.
type State struct {
	Loss Loss // the verdict

	doubted bool // the one probe of a working path was lost
	next    Loss // what the last rounds agree on
	streak  int  // their number
}

// Settled reports whether the last round has confirmed the verdict. Otherwise the next one is due at once.
func (s State) Settled() bool { return !s.doubted && s.streak == 0 }

// Probes returns those of the next round. A path that works needs only one.
func (s State) Probes(targets []Target) (probes []Probe) {
	if s == (State{}) {
		return []Probe{{targets[0], LargeEcho}}
	}
	for _, t := range targets {
		probes = append(probes, Probe{t, LargeEcho}, Probe{t, SmallEcho}, Probe{t, SYN})
	}
	return probes
}

// After returns the state after a round in which some probes were answered. Their loss counts against the
// path only if expected is set: the node is known to be there, with a running task among the targets.
func (s State) After(answered []Probe, expected bool) State {
	switch seen := lossOf(answered); {
	case seen == s.Loss:
		return State{Loss: s.Loss}
	case s == State{}:
		return State{doubted: true}
	case seen > s.Loss && !expected:
		return State{Loss: s.Loss}
	case s.streak == 0 || (seen > s.Loss) != (s.next > s.Loss):
		s.next, s.streak = seen, 1
	case seen > s.Loss:
		s.next, s.streak = min(s.next, seen), s.streak+1
	default:
		s.next, s.streak = max(s.next, seen), s.streak+1
	}
	if s.streak == roundsToWorsen || s.streak == roundsToImprove && s.next < s.Loss {
		return State{Loss: s.next}
	}
	return s
}

// lossOf returns what the answers of one round show. Without any echo, the size is not to blame.
func lossOf(answered []Probe) Loss {
	has := func(f Form) bool { return slices.ContainsFunc(answered, func(p Probe) bool { return p.Form == f }) }
	switch {
	case len(answered) == 0:
		return All
	case has(SmallEcho) && !has(LargeEcho):
		return Large
	}
	return None
}
