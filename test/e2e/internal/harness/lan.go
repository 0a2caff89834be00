// SPDX-License-Identifier: BSD-2-Clause

package harness

import "regexp"

// Parent is the parent for a network of driver macvlan on the site's wire.
const Parent = "eth0"

// AddParent prepares a node for such a network, as its administrator would.
func (s *Site) AddParent(i int) {
	s.T.Helper()
	local.addParent(s, s.NodeNS(i), s.Addr(i))
}

var macAddress = regexp.MustCompile(`([[:xdigit:]]{2}:){5}[[:xdigit:]]{2}`)

// MACOf returns the MAC address that the client has learned for an address, or "".
func (s *Site) MACOf(addr string) string {
	s.T.Helper()
	entry, err := execute(local.neighbour(s.ClientNS(), addr)...)
	must(s.T, err)
	return macAddress.FindString(entry)
}
