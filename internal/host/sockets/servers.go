// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	"satld/internal/host/command"
)

// Server is a TCP socket that listens, or a UDP socket that is not connected.
type Server struct {
	Proto string         // "tcp" or "udp"
	Addr  netip.AddrPort // its address is invalid or unspecified for all addresses
	// IPv6Only means that it does not serve IPv4. One on all IPv6 addresses may do that too.
	IPv6Only bool
}

func byPort(a, b Server) int {
	return cmp.Or(cmp.Compare(a.Addr.Port(), b.Addr.Port()), strings.Compare(a.Proto, b.Proto), a.Addr.Compare(b.Addr))
}

// ServersOfJail returns the TCP servers of a VNET jail by port, and with udp also the others.
func ServersOfJail(ctx context.Context, run command.Runner, jail string, udp bool) (all []Server, _ error) {
	var got netstatOutput
	if err := got.read(ctx, run, jail, "-anxW"); err != nil {
		return nil, err
	}
	for _, s := range got.Statistics.Socket {
		proto := strings.TrimRight(s.Protocol, "46")
		if at := s.Local.parse(); (proto == "tcp" || proto == "udp" && udp) && at.Port() != 0 && s.Remote.parse().Port() == 0 {
			all = append(all, Server{Proto: proto, Addr: at, IPv6Only: s.Protocol == proto+"6"})
		}
	}
	slices.SortFunc(all, byPort)
	return all, nil
}
