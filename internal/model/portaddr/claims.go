// SPDX-License-Identifier: BSD-2-Clause

package portaddr

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/moby/swarmkit/v2/api"
)

// Number is a published port without its addresses.
type Number struct {
	Proto     api.PortConfig_Protocol
	Published uint32
}

// NumberOf returns the number of a port.
func NumberOf(p *api.PortConfig) Number { return Number{p.Protocol, p.PublishedPort} }

// Overlap reports whether two ports have the same number on a common address, so that one node cannot
// serve both. A port that has yet to get its number overlaps none.
func Overlap(a, b *api.PortConfig) bool {
	if a.PublishedPort == 0 || NumberOf(a) != NumberOf(b) {
		return false
	}
	_, _, found := meet(a, b)
	return found
}

// meet returns the first addresses of two ports that are the same, or of which one includes the other.
func meet(a, b *api.PortConfig) (ofA, ofB netip.Addr, found bool) {
	for _, x := range Addrs(a.Name) {
		for _, y := range Addrs(b.Name) {
			if includes(x, y) || includes(y, x) {
				return x, y, true
			}
		}
	}
	return ofA, ofB, false
}

func includes(a, b netip.Addr) bool {
	return !a.IsValid() || a == b || a.IsUnspecified() && a.Is4() == b.Is4()
}

// single reports whether an address of a port stands only for itself.
func single(a netip.Addr) bool { return a.IsValid() && !a.IsUnspecified() }

// Singles returns the addresses to which some ports are restricted, without those of the loopback, which every node has.
func Singles(ports ...*api.PortConfig) (addrs []netip.Addr) {
	for _, p := range ports {
		for _, a := range Addrs(p.Name) {
			if single(a) && !a.IsLoopback() && !slices.Contains(addrs, a) {
				addrs = append(addrs, a)
			}
		}
	}
	return addrs
}

// Claim is a port, and who publishes it.
type Claim[Holder any] struct {
	*api.PortConfig
	Holder Holder
}

// Where continues a sentence that says that the claim is in the way of a port. It is empty if neither has an address.
func (c Claim[Holder]) Where(wanted *api.PortConfig) string {
	held, asked, _ := meet(c.PortConfig, wanted)
	switch {
	case single(held) && single(asked):
		return fmt.Sprintf(" on %s", held)
	case single(held):
		return fmt.Sprintf(" on %s: to share the port, publish it on another address, and not on all", held)
	case single(asked):
		return fmt.Sprintf(" on all addresses, including %s: to share the port, give each use of it an address", asked)
	}
	return ""
}

// Claims finds the ports that overlap another one.
type Claims[Holder any] map[Number][]Claim[Holder]

// Add adds the ports of a holder.
func (c Claims[Holder]) Add(holder Holder, ports ...*api.PortConfig) {
	for _, p := range ports {
		c[NumberOf(p)] = append(c[NumberOf(p)], Claim[Holder]{p, holder})
	}
}

// Overlapping yields the claims that overlap a port.
func (c Claims[Holder]) Overlapping(p *api.PortConfig) iter.Seq[Claim[Holder]] {
	return func(yield func(Claim[Holder]) bool) {
		for _, claim := range c[NumberOf(p)] {
			if Overlap(claim.PortConfig, p) && !yield(claim) {
				return
			}
		}
	}
}

// Rival returns a claim that keeps a service from publishing a port. Two ports in host mode are no
// rivals, because their tasks can run on different nodes.
func (c Claims[Holder]) Rival(p *api.PortConfig) (rival Claim[Holder], found bool) {
	for claim := range c.Overlapping(p) {
		if claim.PublishMode == api.PublishModeIngress || p.PublishMode == api.PublishModeIngress {
			return claim, true
		}
	}
	return rival, false
}

// CheckDistinct returns an error if two ports of one service overlap. Its text begins like Docker's.
func CheckDistinct(ports []*api.PortConfig) error {
	earlier := Claims[struct{}]{}
	for _, p := range ports {
		for claim := range earlier.Overlapping(p) {
			return fmt.Errorf("EndpointSpec: duplicate published ports provided: the service already publishes port %d%s", p.PublishedPort, claim.Where(p))
		}
		earlier.Add(struct{}{}, p)
	}
	return nil
}
