// SPDX-License-Identifier: BSD-2-Clause

package redirect

import (
	"net/netip"
	"slices"
)

// Through reports whether a connection has come through the published port of one of the pools. local are the host's
// addresses, without those of the loopback: its own clients end with it.
func (c Connection) Through(pools []Pool, local []netip.Addr) bool {
	return slices.ContainsFunc(pools, func(p Pool) bool {
		return p.Proto == c.Proto && p.Published == c.Dialled.Port() && (p.Key().AnyHost() || p.HostIP == c.Dialled.Addr())
	}) && slices.Contains(local, c.Dialled.Addr())
}
