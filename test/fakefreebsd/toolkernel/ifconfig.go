// SPDX-License-Identifier: BSD-2-Clause

package toolkernel

import (
	"bufio"
	"errors"
	"math/bits"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"satld/internal/host/bsdsys"
)

// ParseIfconfig parses the output of ifconfig(8) for any number of interfaces.
func ParseIfconfig(text string) []bsdsys.Interface {
	var out []bsdsys.Interface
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
		has := func(flag string) bool { return slices.Contains(flagsIn(line), flag) }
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
			this.RxChecksums, this.TxChecksums = has("RXCSUM") || has("RXCSUM_IPV6"), has("TXCSUM") || has("TXCSUM_IPV6")
		case len(fields) > 1 && fields[0] == "nd6":
			this.NoIPv6 = has("IFDISABLED") && len(this.Inet6) > 0
		case len(fields) > 1 && fields[0] == "member:":
			if this.Ports == nil {
				this.Ports = make(map[string]bsdsys.Port)
			}
			this.Ports[fields[1]] = bsdsys.Port{Learns: has("LEARNING"), Discovers: has("DISCOVER"), Private: has("PRIVATE")}
		case len(fields) > 1 && fields[0] == "groups:":
			this.Groups = fields[1:]
		case len(fields) > 1 && fields[0] == "ether":
			this.Ether = fields[1]
		case len(fields) > 6 && fields[0] == "vxlan":
			this.VXLAN = parseVXLAN(fields)
		}
	}
	return out
}

// parseHead parses the first line of a block:
//
//	satl0: flags=1008843<UP,BROADCAST,RUNNING> metric 0 mtu 1500
func parseHead(line string) (bsdsys.Interface, bool) {
	name, rest, ok := strings.Cut(line, ": flags=")
	if !ok {
		return bsdsys.Interface{}, false
	}
	set := flagsIn(rest)
	i := bsdsys.Interface{Name: name, Up: slices.Contains(set, "UP"), Running: slices.Contains(set, "RUNNING"), Loopback: slices.Contains(set, "LOOPBACK")}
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

// parseVXLAN parses "vxlan vni 4096 local 192.0.2.1:4789 remote 10.89.1.255:4789".
func parseVXLAN(fields []string) bsdsys.VXLAN {
	vni, err := strconv.ParseUint(fields[2], 10, 32)
	local, localErr := netip.ParseAddrPort(fields[4])
	remote, remoteErr := netip.ParseAddrPort(fields[6])
	if errors.Join(err, localErr, remoteErr) != nil {
		return bsdsys.VXLAN{}
	}
	return bsdsys.VXLAN{VNI: uint32(vni), Local: local, Remote: remote}
}
