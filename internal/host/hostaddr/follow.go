// SPDX-License-Identifier: BSD-2-Clause

package hostaddr

import (
	"context"
	"net/netip"
	"slices"
)

// Location says where a machine had an address. Release 0.5.0 has recorded only Spare.
type Location struct {
	Link   string       `json:"link,omitempty"`  // the name of the interface
	Prefix netip.Prefix `json:"prefix,omitzero"` // the address, with the length of its subnet
	Spare  []netip.Addr `json:"spare,omitempty"` // the machine's other addresses at that time
}

// Equal reports whether two locations are the same.
func (l Location) Equal(other Location) bool {
	return l.Link == other.Link && l.Prefix == other.Prefix && slices.Equal(l.Spare, other.Spare)
}

// Locate returns the location of an address, and reports whether the machine has it.
func (m Machine) Locate(addr netip.Addr) (l Location, found bool, _ error) {
	addrs, err := m.Addrs()
	if err != nil {
		return Location{}, false, err
	}
	for _, a := range addrs {
		if a.Addr() == addr {
			l.Prefix = a
		} else if m.usable(a.Addr()) {
			l.Spare = append(l.Spare, a.Addr())
		}
	}
	if !l.Prefix.IsValid() {
		return Location{}, false, nil
	}
	if l.Link, err = m.Interface(l.Prefix); err != nil || l.Link == "" {
		return Location{}, false, err
	}
	return l, true, nil
}

// Follow returns the address of a node that its peers know at last. It differs from last only if the machine has lost
// that, and has a successor for it. Routes cannot decide this: while a private link is down, the default route seems
// to lead to the peers, and the cluster's unencrypted tunnels would move to a public network.
func (m Machine) Follow(ctx context.Context, last netip.Addr, at Location, peers []string) (netip.Addr, error) {
	if !m.usable(last) {
		return m.Choose(ctx, last, peers)
	}
	if has, err := m.Has(ctx, last); has || err != nil {
		return last, err
	}
	successors, err := m.successors(last, at)
	if err != nil || len(successors) == 0 {
		return last, err
	}
	routed := false
	for _, host := range peers {
		source := m.Source(ctx, host)
		if slices.Contains(successors, source) {
			return source, nil
		}
		routed = routed || source.IsValid()
	}
	if routed && at.Link != "" {
		return successors[0], nil // the peers may be about to move to its subnet too
	}
	return last, nil
}

// successors returns the addresses that may replace a lost one.
func (m Machine) successors(lost netip.Addr, at Location) (found []netip.Addr, _ error) {
	addrs, err := m.Addrs()
	if err != nil {
		return nil, err
	}
	for _, a := range addrs {
		if !m.usable(a.Addr()) || a.Addr().Is4() != lost.Is4() {
			continue
		}
		same, err := m.sameNetwork(a, at)
		if err != nil {
			return nil, err
		}
		if same {
			found = append(found, a.Addr())
		}
	}
	return found, nil
}

// sameNetwork reports whether an address is in the subnet of a location, or is new on its interface.
func (m Machine) sameNetwork(a netip.Prefix, at Location) (bool, error) {
	if a.Masked() == at.Prefix.Masked() {
		return true, nil // the interface may have been renamed, or have joined a bridge
	}
	if slices.Contains(at.Spare, a.Addr()) {
		return false, nil // one interface can have both a public and a private address
	}
	if at.Link == "" {
		return true, nil // nothing else is known
	}
	link, err := m.Interface(a)
	return link == at.Link, err
}
