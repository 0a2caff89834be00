// SPDX-License-Identifier: BSD-2-Clause

package harness

import "regexp"

// AddParent prepares a node for a network of driver macvlan on the site's wire, as its administrator would. It returns
// the network's parent, which has the same name on all nodes.
func (s *Site) AddParent(i int) string {
	s.T.Helper()
	return local.addParent(s, s.NodeNS(i), s.Addr(i))
}

var macAddress = regexp.MustCompile(`([[:xdigit:]]{2}:){5}[[:xdigit:]]{2}`)

// MACOf returns the MAC address that the client has learned for an address, or "".
func (s *Site) MACOf(addr string) string {
	s.T.Helper()
	entry, err := execute(local.neighbour(s.ClientNS(), addr)...)
	must(s.T, err)
	return macAddress.FindString(entry)
}
