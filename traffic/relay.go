// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"satld/network"
	"satld/traffic/redirect"
)

// Relay is an overlay address of a task of this node, to which a node without a daemon may still send connections.
// Whenever the address is virtual here, this node also redirects the connections of other nodes to it.
type Relay struct {
	Addr      netip.Addr
	Addr6     netip.Addr `json:",omitzero"`
	NetworkID string
	ServiceID string
	Slot      network.Slot
	// Published is set in the network of published ports. The cluster keeps no claims there, and any task
	// can stand in for another.
	Published bool `json:",omitempty"`
}

// RelayOf returns the relay for an endpoint of a task.
func RelayOf(b Backend, e Endpoint) Relay {
	return Relay{Addr: e.Addr, Addr6: e.Addr6, NetworkID: e.NetworkID, ServiceID: b.ServiceID, Slot: network.SlotOf(b.Slot, b.NodeID), Published: e.Nameless}
}

// SetRelays replaces the relays. It does not wait for the packet filter.
func (t *Table) SetRelays(relays []Relay) {
	next := make(map[netip.Addr]Relay, len(relays))
	for _, r := range relays {
		next[r.Addr] = r
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !maps.Equal(t.relays, next) {
		t.relays = next
		t.forgetClaims()
		t.changed()
	}
}

// addRelays adds relays, and the claims that they need, to a view that is not in use yet.
func (v *claimView) addRelays(relays map[netip.Addr]Relay) *claimView {
	if v.relays = relays; len(relays) == 0 {
		return v
	}
	claims := make(network.Claims, len(v.claims)+len(relays))
	for a, r := range relays {
		if r.Published {
			claims[a] = network.Claim{NetworkID: r.NetworkID, Owner: network.Owner{ServiceID: r.ServiceID, Slot: r.Slot}, Addr6: r.Addr6, Ended: true}
		}
	}
	maps.Copy(claims, v.claims)
	v.claims = claims
	return v
}

// planRelayed sets Virtual.Relayed, and adapts Virtual.Local to it.
func (p *planner) planRelayed() {
	v := &p.rules.Virtual
	v.Relayed = nil
	for addr, r := range p.relays {
		moved := slices.ContainsFunc(p.byAddr[addr], func(holder *record) bool { return holder.Remote })
		if moved || p.claims[addr].ServiceID != r.ServiceID {
			continue
		}
		for _, a := range []netip.Addr{addr, r.Addr6} {
			if has(v.Taken, a) || has(v.Shared, a) || has(v.Watched, a) {
				v.Relayed = append(v.Relayed, a)
			}
		}
	}
	slices.SortFunc(v.Relayed, netip.Addr.Compare)
	v.Local = slices.DeleteFunc(v.Local, func(a netip.Addr) bool { return has(v.Relayed, a) })
}

// relay draws the packets of other nodes for the relayed addresses to the host. A failure harms only nodes
// without a daemon, so it holds up no withdrawal.
func (r *reconciler) relay(ctx context.Context, v redirect.Virtual) {
	addresses := r.table.cfg.Addresses
	if addresses == nil || r.written != nil && slices.Equal(r.relayed, v.Relayed) && (!r.flushed || len(v.Relayed) == 0) {
		return
	}
	r.relayed, r.flushed = v.Relayed, false
	ended := slices.DeleteFunc(slices.Clone(v.Relayed), func(a netip.Addr) bool { return !has(v.Taken, a) })
	if err := addresses.Relay(ctx, v.Relayed, ended); err != nil && ctx.Err() == nil {
		r.table.log.Warn("nodes without satld may not reach the successors of stopped tasks; retrying", "err", err)
	}
}
