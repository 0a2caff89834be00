// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"bufio"
	"fmt"
	"math/bits"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// ifInfo describes an interface, from one block of ifconfig(8)'s output.
type ifInfo struct {
	Name        string
	Description string
	Up          bool
	Running     bool
	Loopback    bool
	MTU         int
	Options     []string // enabled capabilities: TXCSUM, LRO
	Groups      []string
	Ether       string
	Inet        []netip.Prefix
	Inet6       []netip.Prefix      // without link-local addresses
	NoIPv6      bool                // IPv6 is switched off (ifdisabled)
	Members     []string            // of a bridge
	Ports       map[string][]string // flags of each member: LEARNING, PRIVATE
	VXLAN       string              // of a tunnel: its number and both ends, as printed
}

// parseIfconfig parses the output of ifconfig(8) for any number of interfaces.
func parseIfconfig(text string) []ifInfo {
	var out []ifInfo
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		line := lines.Text()
		if line != "" && line[0] != '\t' && line[0] != ' ' {
			if i, ok := parseHead(line); ok {
				out = append(out, i)
			}
			continue
		}
		if len(out) == 0 {
			continue
		}
		this := &out[len(out)-1]
		fields := strings.Fields(line)
		switch {
		case len(fields) > 1 && fields[0] == "description:":
			_, this.Description, _ = strings.Cut(line, "description: ")
		case len(fields) > 3 && fields[0] == "inet" && slices.Contains(fields, "netmask"):
			// "inet A --> B netmask M" on a point-to-point link
			mask := fields[slices.Index(fields, "netmask")+1:]
			if p, ok := parseInet(fields[1], strings.Join(mask[:min(1, len(mask))], "")); ok {
				this.Inet = append(this.Inet, p)
			}
		case len(fields) > 3 && fields[0] == "inet6":
			_, length, _ := strings.Cut(line, " prefixlen ")
			length, _, _ = strings.Cut(length, " ")
			if p, err := netip.ParsePrefix(fields[1] + "/" + length); err == nil { // refuses the zone of a link-local address
				this.Inet6 = append(this.Inet6, p)
			}
		case len(fields) == 1 && strings.HasPrefix(fields[0], "options="):
			this.Options = flagsIn(line)
		case len(fields) > 1 && fields[0] == "nd6":
			this.NoIPv6 = slices.Contains(flagsIn(line), "IFDISABLED")
		case len(fields) > 1 && fields[0] == "member:":
			this.Members = append(this.Members, fields[1])
			if this.Ports == nil {
				this.Ports = make(map[string][]string)
			}
			this.Ports[fields[1]] = flagsIn(line)
		case len(fields) > 1 && fields[0] == "groups:":
			this.Groups = fields[1:]
		case len(fields) > 1 && fields[0] == "ether":
			this.Ether = fields[1]
		case len(fields) > 1 && fields[0] == "vxlan":
			this.VXLAN = strings.Join(fields, " ")
		}
	}
	return out
}

// parseHead parses the first line of a block:
//
//	satl0: flags=1008843<UP,BROADCAST,RUNNING> metric 0 mtu 1500
func parseHead(line string) (ifInfo, bool) {
	name, rest, ok := strings.Cut(line, ": flags=")
	if !ok {
		return ifInfo{}, false
	}
	set := flagsIn(rest)
	_, rest, _ = strings.Cut(rest, ">")
	i := ifInfo{Name: name, Up: slices.Contains(set, "UP"), Running: slices.Contains(set, "RUNNING"), Loopback: slices.Contains(set, "LOOPBACK")}
	fields := strings.Fields(rest)
	if at := slices.Index(fields, "mtu"); at >= 0 && at+1 < len(fields) {
		i.MTU, _ = strconv.Atoi(fields[at+1])
	}
	return i, true
}

// flagsIn returns the names in the angle brackets of a line:
// flags=3<UP,BROADCAST>.
func flagsIn(line string) []string {
	_, rest, _ := strings.Cut(line, "<")
	names, _, _ := strings.Cut(rest, ">")
	return strings.Split(names, ",")
}

// parseInet parses an address and a netmask in ifconfig's format, 0xffffff00.
func parseInet(addr, mask string) (netip.Prefix, bool) {
	a, err := netip.ParseAddr(addr)
	m, maskErr := strconv.ParseUint(strings.TrimPrefix(mask, "0x"), 16, 32)
	if err != nil || maskErr != nil || !a.Is4() {
		return netip.Prefix{}, false
	}
	return netip.PrefixFrom(a, bits.LeadingZeros32(^uint32(m))), true
}

// parseNetstat parses `netstat -rn` and returns all routes except for the
// catch-all ones. netstat truncates names of interfaces to eight characters.
func parseNetstat(text string) []usedPrefix {
	var out []usedPrefix
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		fields := strings.Fields(lines.Text())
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

// parseRouteMTU returns the MTU in the output of `route get`, which ends in a table of one row.
func parseRouteMTU(text string) (int, error) {
	var head []string
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if at := slices.Index(head, "mtu"); at >= 0 && at < len(fields) {
			return strconv.Atoi(fields[at])
		}
		head = fields
	}
	return 0, fmt.Errorf("route printed no MTU: %q", text)
}

// usedBy returns the prefixes that others use. All on-link routes into the subnets
// of our bridges are ours.
func (m mark) usedBy(all []ifInfo, routes []usedPrefix) []usedPrefix {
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
func (m mark) owns(i ifInfo) bool {
	_, _, ok := m.parse(i.Description)
	return ok
}

// uplinks returns the names of the interfaces that lead out of the host.
func (m mark) uplinks(all []ifInfo) (names []string) {
	for _, i := range all {
		if i.Up && !i.Loopback && len(i.Inet)+len(i.Inet6) > 0 && !m.owns(i) {
			names = append(names, i.Name)
		}
	}
	slices.Sort(names)
	return names
}

// find looks up an interface by name.
func find(all []ifInfo, name string) (ifInfo, bool) {
	at := slices.IndexFunc(all, func(i ifInfo) bool { return i.Name == name })
	if at < 0 {
		return ifInfo{}, false
	}
	return all[at], true
}
