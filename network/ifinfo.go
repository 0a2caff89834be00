// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"slices"
	"strings"

	"satld/internal/host/bsdsys"
)

// parseNetstat parses `netstat -rn` and returns all routes except for the
// catch-all ones. netstat truncates names of interfaces to eight characters.
func parseNetstat(text string) []usedPrefix {
	var out []usedPrefix
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 4 {
			continue
		}
		p, err := netip.ParsePrefix(fields[0])
		if err != nil {
			a, err := netip.ParseAddr(fields[0])
			if err != nil {
				continue
			}
			p = netip.PrefixFrom(a, a.BitLen())
		}
		if !catchAll(p) {
			routed := strings.ContainsAny(fields[2], "GBR") // gateway, blackhole, reject
			out = append(out, usedPrefix{Prefix: p.Masked(), By: "a route through interface " + fields[3], Routed: routed})
		}
	}
	return out
}

// usedBy returns the prefixes that others use. All on-link routes into the subnets
// of our bridges are ours.
func (m mark) usedBy(all []bsdsys.Interface, routes []usedPrefix) []usedPrefix {
	var mine []netip.Prefix
	var out []usedPrefix
	for _, i := range all {
		for _, p := range slices.Concat(i.Inet, i.Inet6) {
			if m.owns(i) {
				mine = append(mine, p.Masked())
			} else {
				out = append(out, usedPrefix{Prefix: p.Masked(), By: "interface " + i.Name})
			}
		}
	}
	for _, r := range routes {
		if r.Routed || !slices.ContainsFunc(mine, func(p netip.Prefix) bool { return contains(p, r.Prefix) }) {
			out = append(out, r)
		}
	}
	return out
}

// owns reports whether an interface has our mark in its description. The group is
// no evidence: an interface that returns from a jail has lost it.
func (m mark) owns(i bsdsys.Interface) bool {
	_, _, ok := m.parse(i.Description)
	return ok
}

// uplinks returns the names of the interfaces that lead out of the host.
func (m mark) uplinks(all []bsdsys.Interface) (names []string) {
	for _, i := range all {
		if i.Up && !i.Loopback && len(i.Inet)+len(i.Inet6) > 0 && !m.owns(i) {
			names = append(names, i.Name)
		}
	}
	slices.Sort(names)
	return names
}

// find looks up an interface by name.
func find(all []bsdsys.Interface, name string) (bsdsys.Interface, bool) {
	at := slices.IndexFunc(all, func(i bsdsys.Interface) bool { return i.Name == name })
	if at < 0 {
		return bsdsys.Interface{}, false
	}
	return all[at], true
}
