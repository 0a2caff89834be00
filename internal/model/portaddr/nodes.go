// SPDX-License-Identifier: BSD-2-Clause

package portaddr

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
)

// The values of EngineLabel that are not a list of addresses.
const (
	// earlierRelease is that of releases 0.4.0 to 0.6.0.
	earlierRelease = "true"
	noAddresses    = "none"
	// Unknown is that of a node that cannot list its addresses, or has more than mostReported.
	Unknown = "unknown"
)

// mostReported limits the addresses in a node's description, which the cluster stores.
const mostReported = 256

// Report returns the value of EngineLabel for a node with some addresses.
func Report(addrs []netip.Addr) string {
	switch {
	case len(addrs) == 0:
		return noAddresses
	case len(addrs) > mostReported:
		return Unknown
	}
	var texts []string
	for _, a := range slices.SortedFunc(slices.Values(addrs), netip.Addr.Compare) {
		texts = append(texts, a.String())
	}
	return strings.Join(slices.Compact(texts), " ")
}

func reportOf(n *api.Node) string {
	if n.Description == nil || n.Description.Engine == nil {
		return ""
	}
	return n.Description.Engine.Labels[EngineLabel]
}

// NodeHas reports whether a node has said that it has an address.
func NodeHas(n *api.Node, a netip.Addr) bool {
	return slices.Contains(strings.Fields(reportOf(n)), a.String())
}

// NodeLacks reports whether a node has listed its addresses, and this one is not among them.
func NodeLacks(n *api.Node, a netip.Addr) bool {
	listed := !slices.Contains([]string{"", earlierRelease, Unknown}, reportOf(n))
	return listed && !NodeHas(n, a)
}

// AliasAdvice says how to give a node an address.
func AliasAdvice(a netip.Addr) string {
	family, prefix := "inet", netip.PrefixFrom(a, a.BitLen())
	if a.Is6() {
		family = "inet6"
	}
	return fmt.Sprintf("`ifconfig INTERFACE %s %s alias` on FreeBSD, or `ip address add %[2]s dev INTERFACE` on Linux", family, prefix)
}
