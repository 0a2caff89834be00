// SPDX-License-Identifier: BSD-2-Clause

package redirect

import (
	"net/netip"
	"slices"
)

// Tunnels says which hosts may send frames into the unencrypted overlay networks, whose protocol (VXLAN)
// has no authentication. The zero value restricts nothing.
//
// Containers may not, on any node. Their datagrams would arrive with their node's address.
type Tunnels struct {
	Port    uint16       // UDP, the same on all nodes
	Senders []netip.Addr // from which the datagrams of other nodes come; sorted

	// These tell this node's tunnels from those of other programs. Both are empty if it has none.
	VNIs  []uint32     // sorted; for nftables
	Local []netip.Addr // to which they are bound; for pf, which cannot read a VNI
}

// Equal reports whether both are the same.
func (t Tunnels) Equal(o Tunnels) bool {
	return t.Port == o.Port && slices.Equal(t.Senders, o.Senders) && slices.Equal(t.VNIs, o.VNIs) && slices.Equal(t.Local, o.Local)
}
