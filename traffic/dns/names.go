// SPDX-License-Identifier: BSD-2-Clause

// Package dns is the DNS server of a node's containers. It answers names of services
// and containers, and forwards all other queries to the host's resolvers.
//
// Names have A records, and AAAA records in networks with IPv6, in random order and
// with a TTL of at most 5 s. For other types, and for names without an address at the
// moment, the answer is NOERROR with a SOA only (RFC 2308). IPv4 addresses of containers
// have a PTR record. The host's resolvers are those of /etc/resolv.conf, which is read
// again when it changes; they are asked over the transport that the client used.
package dns

import (
	"context"
	"net/netip"
)

// Names resolves names of services, tasks and containers; *traffic.Table implements
// it.
type Names interface {
	// Await waits until the node knows all services, which takes a moment after its
	// start. Before that, an unknown name may be that of a service. Await returns false
	// if ctx is done first, and true at once for names that no service can have.
	Await(ctx context.Context, asker netip.Addr, name string) (settled bool)
	// Lookup resolves a name (lower case, without a trailing dot) as the asker sees it:
	// only in networks that the asker's address is in. known reports whether the name
	// exists, even if it has no address at the moment.
	Lookup(asker netip.Addr, name string) (addrs []netip.Addr, known bool)
	// Reverse returns the name of the container with the address, in the form
	// CONTAINER.NETWORK as in Docker.
	Reverse(asker, addr netip.Addr) (name string, known bool)
	// LookupExternal is like Lookup, for a name that must not hide that of another server, and that none has resolved.
	LookupExternal(asker netip.Addr, name string) (addrs []netip.Addr, known bool)
	// Search returns the asker's own search list, or nil if it has the host's.
	Search(asker netip.Addr) []string
}
