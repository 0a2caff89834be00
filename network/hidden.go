// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"satld/internal/host/finding"
)

// namedRanges is how many ranges the note about a route names.
const namedRanges = 3

// covers reports whether u is a wider route, over which that of a bridge with the subnet takes precedence.
func (u usedPrefix) covers(subnet netip.Prefix) bool {
	return u.Prefix.Overlaps(subnet) && !u.obstructs(subnet)
}

// hiddenRoutes returns a note for each route of the host of which this node's networks hide a part. That is no
// conflict, because the hosts behind the route may have none of these addresses.
func (l layout) hiddenRoutes() (notes []finding.Finding) {
	for _, u := range l.used {
		ranges := l.coveredBy(u)
		if len(ranges) == 0 {
			continue
		}
		names := strings.Join(ranges[:min(len(ranges), namedRanges)], ", ")
		if len(ranges) > namedRanges {
			names += fmt.Sprintf(" and %d more", len(ranges)-namedRanges)
		}
		note := addressTopic.Note(fmt.Sprintf("%s (%s) covers %s: this host and its containers cannot reach hosts behind that route that have such addresses. "+
			"If there are any, choose another network_pool, and give networks outside it another --subnet", u.Prefix, u.By, names), "")
		if !slices.Contains(notes, note) { // several routing tables may have it
			notes = append(notes, note)
		}
	}
	return notes
}

// coveredBy names this node's ranges that a route covers.
func (l layout) coveredBy(u usedPrefix) (ranges []string) {
	poolIsCovered := u.covers(ownSubnet(l.Network))
	if poolIsCovered {
		ranges = append(ranges, "network pool "+l.Network.String())
	}
	// Later, the cluster has its own pool, and the networks tell which part of it is in use.
	if !l.kept.IsValid() && u.covers(firstOverlays(l.Overlay)) {
		ranges = append(ranges, "the first overlay networks in "+firstOverlays(l.Overlay).String())
	}
	for _, n := range l.networks {
		named := poolIsCovered && contains(l.Network, n.Subnet)
		if u.covers(n.Subnet) && !named {
			ranges = append(ranges, fmt.Sprintf("network %s (%s)", n.Name, n.Subnet))
		}
	}
	return ranges
}
