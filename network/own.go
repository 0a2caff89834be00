// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"slices"
)

// Owns reports whether an address of this host is on one of satld's own interfaces.
func (m *Manager) Owns(a netip.Addr) bool {
	if underlayOnHost := m.Underlay().Path() == ""; underlayOnHost && InnerPool.Contains(a) {
		return true
	}
	return slices.ContainsFunc(m.List(), func(n Network) bool { return n.has(a) })
}
