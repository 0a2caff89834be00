// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"satld/traffic/redirect"
)

// scope is a part of the conntrack table that the kernel selects, which is much faster than reading all of it. The zero
// value is the whole table. Kernels before 5.15 ignore some of the fields, and send more.
type scope struct {
	proto uint8
	port  uint16     // that the client has dialled
	addr  netip.Addr // likewise. Only IPv4, because some kernels compare IPv6 addresses wrongly
	set   uint32     // bits of the status
}

// From linux/netfilter/nf_conntrack_common.h and nfnetlink_conntrack.h, and net/netfilter/nf_internals.h.
const (
	redirected = 1 << 5 // IPS_DST_NAT

	attrFilter, attrStatusMask, attrFilterOriginal = 25, 26, 1
	byDestination, byProtocol, byDestinationPort   = 1 << 1, 1 << 3, 1 << 5
)

// maxScopes is the number of scopes above which one dump of everything is faster: the kernel walks its table for each.
const maxScopes = 8

// smallTable is the number of entries that the kernel sends in the time of one more walk, however few it finds.
const smallTable = 2000

// fewestWalks returns scopes that cover the given ones at the least cost for the table's size.
func fewestWalks(scopes []scope) []scope {
	text, readErr := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_count")
	switch entries, err := strconv.Atoi(strings.TrimSpace(string(text))); {
	case readErr != nil, err != nil: // the size is unknown
		return scopes
	case entries == 0:
		return nil
	case entries < smallTable && len(scopes) > 1:
		return []scope{{}}
	}
	return scopes
}

// scopesOf returns parts of a family's table that have all the connections which the flows select. datagrams
// says whether the last cut has seen any redirected UDP. A repeated cut looks for nothing else: TCP gives up by itself.
func scopesOf(flows []redirect.Flow, f family, datagrams bool) (scopes []scope) {
	add := func(s scope) {
		if !slices.Contains(scopes, s) {
			scopes = append(scopes, s)
		}
	}
	for _, flow := range flows {
		switch v := flow.Virtual; {
		case flow.All, flow.Lost.IsValid(), v != nil && !v.Partial, len(scopes) > maxScopes:
			return []scope{{}}
		case flow.Again && flow.Proto != "udp":
			if v != nil && datagrams {
				add(scope{proto: unix.IPPROTO_UDP, set: redirected})
			}
		case v != nil:
			add(scope{set: redirected})
			for _, a := range v.Shared() {
				if a.Is4() && f == ipv4 {
					add(scope{addr: a})
				} else if a.Is6() && f == ipv6 {
					return []scope{{}}
				}
			}
		case flow.IPv6() != (f == ipv6):
		case flow.Proto == "udp", flow.Filled:
			add(scope{proto: protocolNumbers[flow.Proto], port: flow.Published})
		default:
			add(scope{set: redirected}) // the kernel cannot select half-open and aborted connections
		}
	}
	if len(scopes) > maxScopes {
		return []scope{{}}
	}
	return scopes
}

// restrict makes a dump send only the scope.
func (s scope) restrict(dump *nl.NetlinkRequest) *nl.NetlinkRequest {
	if s.set != 0 {
		dump.AddData(nl.NewRtAttr(nl.CTA_STATUS, nl.BEUint32Attr(s.set)))
		dump.AddData(nl.NewRtAttr(attrStatusMask, nl.BEUint32Attr(s.set)))
	}
	if s.proto == 0 && !s.addr.IsValid() {
		return dump
	}
	tuple, by := nl.NewRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_ORIG, nil), uint32(0)
	if s.proto != 0 {
		proto := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_PROTO, nil)
		proto.AddRtAttr(nl.CTA_PROTO_NUM, []byte{s.proto})
		by |= byProtocol
		if s.port != 0 {
			proto.AddRtAttr(nl.CTA_PROTO_DST_PORT, nl.BEUint16Attr(s.port))
			by |= byDestinationPort
		}
	}
	if s.addr.IsValid() {
		tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_IP, nil).AddRtAttr(nl.CTA_IP_V4_DST, s.addr.AsSlice())
		by |= byDestination
	}
	filter := nl.NewRtAttr(unix.NLA_F_NESTED|attrFilter, nil)
	filter.AddRtAttr(attrFilterOriginal, nl.Uint32Attr(by))
	dump.AddData(tuple)
	dump.AddData(filter)
	return dump
}
