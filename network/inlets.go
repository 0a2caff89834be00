// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"satld/internal/host/bsdsys"
)

// Inlets are where other hosts can send frames into this node's unencrypted overlay networks.
type Inlets struct {
	Port  uint16       // UDP; 0 if this node is in no overlay network
	VNIs  []uint32     // of the tunnels that exist, sorted. Until then, another program may use a network's VNI
	Local []netip.Addr // their addresses
	// Guests are the remote ends of other programs' tunnels on FreeBSD that have the same address and
	// port. pf cannot tell their datagrams from ours.
	Guests []netip.Addr
}

// Inlets returns what Open or the last change of peers has found. It never waits.
func (t *tunnels) Inlets() Inlets {
	if found := t.inlets.Load(); found != nil {
		return *found
	}
	return Inlets{}
}

// findInlets renews Inlets; the caller holds the lock of the bridges.
func (t *tunnels) findInlets(ctx context.Context) error {
	var found Inlets
	overlays := t.overlays()
	if len(overlays) == 0 {
		t.inlets.Store(&found)
		return nil
	}
	others, err := t.links.vxlans(ctx)
	if err != nil {
		return fmt.Errorf("list tunnels: %w", err)
	}
	for _, n := range overlays {
		found.Port = uint16(n.port()) //nolint:gosec // it is a UDP port
		name := t.bridges.mark.tunnel(n.ID)
		if v, exists := others[name]; exists && !n.Encrypted {
			found.VNIs, found.Local = append(found.VNIs, v.VNI), append(found.Local, v.Local.Addr())
		}
		delete(others, name)
	}
	for _, v := range others {
		if v.Remote.IsValid() && v.Local.Port() == found.Port && slices.Contains(found.Local, v.Local.Addr()) {
			found.Guests = append(found.Guests, v.Remote.Addr())
		}
	}
	slices.Sort(found.VNIs)
	slices.SortFunc(found.Local, netip.Addr.Compare)
	found.Local = slices.Compact(found.Local)
	t.inlets.Store(&found)
	return nil
}

// vxlans implements links.
func (l *ifconfigLinks) vxlans(ctx context.Context) (map[string]bsdsys.VXLAN, error) {
	all, err := l.list(ctx)
	found := make(map[string]bsdsys.VXLAN)
	for _, i := range all {
		if i.VXLAN.Local.IsValid() {
			found[i.Name] = i.VXLAN
		}
	}
	return found, err
}
