// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// ServersOfNamespace returns the TCP servers of the network namespace at path by port, and with udp also the
// others, which needs CONFIG_INET_UDP_DIAG. Its cost does not grow with the number of TCP connections.
func ServersOfNamespace(path string, udp bool) (all []Server, _ error) {
	d, err := openDiag(path)
	if err != nil {
		return nil, err
	}
	defer d.socket.Close()
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		requests := map[string]request{"tcp": {family: family, states: 1 << netlink.TCP_LISTEN}}
		if udp {
			requests["udp"] = request{family: family, udp: true, states: 1 << netlink.TCP_CLOSE}
		}
		for proto, r := range requests {
			messages, err := d.send(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP, r)
			if failed(err) {
				return nil, fmt.Errorf("list %s servers: %w", proto, err)
			}
			for _, m := range messages {
				s, err := serverOf(proto, m)
				if err != nil {
					return nil, fmt.Errorf("decode %s server: %w", proto, err)
				}
				all = append(all, s)
			}
		}
	}
	slices.SortFunc(all, byPort)
	return all, nil
}

// serverOf decodes a struct inet_diag_msg with its attributes.
func serverOf(proto string, m []byte) (Server, error) {
	const size = 72
	port := binary.BigEndian.Uint16(m[4:])
	if m[0] == unix.AF_INET {
		return Server{Proto: proto, Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte(m[8:])), port)}, nil
	}
	addr := netip.AddrFrom16([16]byte(m[8:])).Unmap()
	attributes, err := nl.ParseRouteAttr(m[size:])
	only := slices.ContainsFunc(attributes, func(a syscall.NetlinkRouteAttr) bool {
		return a.Attr.Type == netlink.INET_DIAG_SKV6ONLY && slices.Contains(a.Value, 1)
	})
	return Server{Proto: proto, Addr: netip.AddrPortFrom(addr, port), IPv6Only: addr.Is6() && (only || !addr.IsUnspecified())}, err
}
