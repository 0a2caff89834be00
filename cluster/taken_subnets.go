// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// takenSubnets are the subnets that a new overlay network must not overlap.
type takenSubnets []takenSubnet

type takenSubnet struct {
	subnet netip.Prefix
	owner  string // "network web", "the network pool of node vm (its --network-pool)"
}

// add adds a subnet unless it is invalid.
func (t *takenSubnets) add(subnet netip.Prefix, owner string) {
	if subnet.IsValid() {
		*t = append(slices.Clip(*t), takenSubnet{subnet, owner})
	}
}

func (t takenSubnets) overlap(p netip.Prefix) bool {
	return slices.ContainsFunc(t, func(o takenSubnet) bool { return o.subnet.Overlaps(p) })
}

// Prefix lengths of overlay networks. The smallest has space for the reserved
// addresses (see addressPool.allocate), a node and a few tasks. The largest is
// what nodes accept for any network.
const (
	smallestOverlay = 29
	largestOverlay  = 8
)

// checkOverlay returns an error for a requested subnet that a node would refuse later, when it
// gets a task in the network.
func checkOverlay(subnet netip.Prefix, taken takenSubnets) error {
	a := subnet.Addr()
	switch {
	case subnet.Bits() > smallestOverlay:
		return fmt.Errorf("subnet %s is too small for an overlay network, in which every node and task has an address: use a /%d to /%d",
			subnet, largestOverlay, smallestOverlay)
	case subnet.Bits() < largestOverlay:
		return fmt.Errorf("subnet %s is too large for a network: use a /%d to /%d", subnet, largestOverlay, smallestOverlay)
	case a.IsLoopback() || a.IsMulticast() || a.IsLinkLocalUnicast() || a.As4()[0] == 0 || a.As4()[0] >= 240:
		return fmt.Errorf("subnet %s is not a range of addresses for hosts", subnet)
	}
	return taken.check(subnet)
}

// checkOverlay6 is like checkOverlay for the IPv6 subnet of a network.
func checkOverlay6(subnet, subnet6 netip.Prefix, taken takenSubnets) error {
	if longest := 128 - 32 + subnet.Bits(); subnet6.Bits() > longest {
		return fmt.Errorf("subnet %s is too small: an overlay network needs an IPv6 address for each one in %s: use a /%d or larger", subnet6, subnet, longest)
	}
	return taken.check(subnet6)
}

// check returns an error if the subnet overlaps one that is taken.
func (t takenSubnets) check(subnet netip.Prefix) error {
	for _, o := range t {
		switch {
		case !o.subnet.Overlaps(subnet):
		case strings.HasPrefix(o.owner, "network "):
			return fmt.Errorf("subnet %s overlaps %s of %s: choose another", subnet, o.subnet, o.owner)
		default:
			return fmt.Errorf("subnet %s overlaps %s, %s: choose another", subnet, o.subnet, o.owner)
		}
	}
	return nil
}
