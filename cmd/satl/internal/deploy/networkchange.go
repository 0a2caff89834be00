// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/network"
)

// changedSettings names what a file declares differently from the network that exists.
func changedSettings(have network.Summary, wanted network.CreateOptions) (changed []string) {
	if cmp.Or(wanted.Driver, "overlay") != have.Driver {
		return []string{"driver"}
	}
	inPools := func(values []string, field func(network.IPAMConfig) string) bool {
		return !slices.ContainsFunc(values, func(v string) bool {
			return !slices.ContainsFunc(have.IPAM.Config, func(c network.IPAMConfig) bool { return canonical(field(c)) == canonical(v) })
		})
	}
	if !inPools(subnetsOf(wanted.IPAM), func(c network.IPAMConfig) string { return c.Subnet }) {
		changed = append(changed, "subnet")
	}
	if have.Driver != "macvlan" {
		return changed
	}
	// The daemon has moved two options into the pools.
	for _, option := range slices.Sorted(maps.Keys(wanted.Options)) {
		values, same := strings.Split(wanted.Options[option], ","), true
		switch option {
		case "gateway":
			same = inPools(values, func(c network.IPAMConfig) string { return c.Gateway })
		case "ip_range":
			same = inPools(values, func(c network.IPAMConfig) string { return c.IPRange })
		case "parent":
			same = have.Options[option] == wanted.Options[option]
		}
		if !same {
			changed = append(changed, option)
		}
	}
	return changed
}

func subnetsOf(ipam *network.IPAM) (subnets []string) {
	if ipam == nil {
		return nil
	}
	for _, c := range ipam.Config {
		if c.Subnet != "" {
			subnets = append(subnets, c.Subnet)
		}
	}
	return subnets
}

// canonical returns an address or a subnet in the form that the daemon reports.
func canonical(text string) string {
	if p, err := netip.ParsePrefix(text); err == nil {
		return p.Masked().String()
	}
	if a, err := netip.ParseAddr(text); err == nil {
		return a.String()
	}
	return text
}
