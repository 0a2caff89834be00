// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"slices"
	"strings"

	"satld/network"
)

// serviceAddrs returns the addresses for the name or an alias of a service.
func (t *Table) serviceAddrs(m *matches) (addrs []netip.Addr) {
	if own := m.addrs(m.isAsker); own != nil && !slices.ContainsFunc(m.targets, m.isOther) {
		// It can bind to the name and probe it, even while its predecessor serves.
		return own
	}
	served := slices.ContainsFunc(m.targets, target.serves)
	if hosts := m.addrs(m.aliasIsHostname); hosts != nil && !served {
		return hosts
	}
	vips := make(map[[2]string]netip.Addr) // by service and network
	for _, to := range m.targets {
		at := [2]string{to.ServiceID, to.at.NetworkID}
		if _, asked := vips[at]; !asked {
			vips[at] = t.vipFor(m.query, to)
		}
		wantsUnready := !served || m.fromService(to.record)
		switch {
		case vips[at].IsValid():
			addrs = append(addrs, vips[at])
		case to.serves(), wantsUnready && to.listedUnready():
			addrs = to.at.appendAddrs(addrs)
		}
	}
	if addrs == nil {
		return t.lastAddrs(m)
	}
	return addrs
}

// lastAddrs returns, for Redis and Sentinel, the address of a peer that does not serve. Like the virtual IP that it
// stands for, it always resolves. A Sentinel that cannot resolve the primary during a failover records that server
// twice, and then refuses its own configuration at the next start.
func (t *Table) lastAddrs(m *matches) (addrs []netip.Addr) {
	if m.asker == nil || !m.asker.Software.Redis {
		return nil
	}
	for _, to := range m.targets {
		if m.fromService(to.record) || !t.fromPeer(m.query, to) {
			continue
		}
		claims := t.currentClaims(false).claims
		if last := claims.LastOf(to.at.NetworkID, network.Owner{ServiceID: to.ServiceID}); last.IsValid() {
			addrs = Endpoint{Addr: last, Addr6: claims[last].Addr6}.appendAddrs(addrs)
		}
	}
	return addrs
}

// isOther reports whether the name leads to a task besides the asker and the one that the asker replaces.
func (q query) isOther(to target) bool {
	if q.isAsker(to) {
		return false
	}
	sameSlot := q.fromService(to.record) && network.SlotOf(to.Slot, to.NodeID) == network.SlotOf(q.asker.Slot, q.asker.NodeID)
	if sameSlot && !q.asker.leaves() {
		return false
	}
	return to.serves() || to.listedUnready()
}

// aliasIsHostname reports whether the name is the host name of a running task, and not its service's own
// name. In a Compose project, each fixed host name is also an alias.
func (m *matches) aliasIsHostname(to target) bool {
	return m.best.kind == byAlias && to.Hostname.Name == m.name && to.shortName() != m.name && to.stays()
}

// vipFor returns the virtual IP that the asker gets in place of a task's address, or an invalid address.
//
// Peers get none. Through a virtual IP, Redis would see its replicas under the addresses of their nodes,
// and Sentinel would know one server under two addresses.
func (t *Table) vipFor(q query, to target) netip.Addr {
	vip := t.namedVIP(to.ServiceID, to.at.NetworkID)
	if vip.IsValid() && t.fromPeer(q, to) {
		return netip.Addr{}
	}
	return vip
}

// fromPeer reports whether the asker belongs to a task's service, or runs the software that this service expects of peers.
func (t *Table) fromPeer(q query, to target) bool {
	if q.fromService(to.record) {
		return true
	}
	if q.asker == nil || t.cfg.Known == nil {
		return false
	}
	return slices.ContainsFunc(t.cfg.Known(strings.ToLower(to.ServiceName)), func(service Backend) bool {
		return service.ServiceID == to.ServiceID && service.Software.Same(q.asker.Software)
	})
}
