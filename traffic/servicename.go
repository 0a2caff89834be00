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
	type place struct{ service, network string }
	stable := make(map[place][]netip.Addr)
	for _, to := range m.targets {
		at := place{to.ServiceID, to.at.NetworkID}
		if _, asked := stable[at]; !asked {
			stable[at] = t.stableAddrs(m, to)
			addrs = append(addrs, stable[at]...)
		}
		wantsUnready := !served || m.fromService(to.record)
		kept := !served && to.hasPassed() && !to.Canary && t.serviceOf(to).KeepsName
		findsItself := m.isAsker(to) && to.yetToListen()
		listed := to.serves() || wantsUnready && to.listedUnready() || kept || findsItself || m.isJoiningPeer(to)
		if listed && stable[at] == nil {
			addrs = to.at.appendAddrs(addrs)
		}
	}
	return addrs
}

// stableAddrs returns what the name of a target's service resolves to whether or not a task serves: the address of
// its one replica, or its virtual IP. It returns nil if the name lists the serving tasks.
func (t *Table) stableAddrs(m *matches, to target) []netip.Addr {
	if m.fromService(to.record) {
		return nil // replicas pass each other's addresses on, and a virtual IP hides them
	}
	var addrs []netip.Addr
	switch service := t.serviceOf(to); {
	case service.ResolvesToReplica, service.Software.Redis:
		addrs = t.replicaAddrs(m.tasksOf(to), to)
	case service.BypassesVirtualIP:
		addrs = t.passedReplicaAddrs(m.tasksOf(to), to)
	}
	if addrs != nil {
		return slices.DeleteFunc(addrs, netip.Addr.Is6) // like the virtual IP
	}
	if vip := t.namedVIP(to.ServiceID, to.at.NetworkID); vip.IsValid() {
		return []netip.Addr{vip}
	}
	return nil
}

// serviceOf returns what Config.Known says about the service of a target, or the zero value.
func (t *Table) serviceOf(to target) Backend {
	if t.cfg.Known == nil || to.ServiceID == "" {
		return Backend{}
	}
	for _, service := range t.cfg.Known(strings.ToLower(to.ServiceName)) {
		if service.ServiceID == to.ServiceID {
			return service
		}
	}
	return Backend{}
}

// tasksOf returns the targets with the service and the network of one.
func (m *matches) tasksOf(of target) *matches {
	return &matches{targets: slices.DeleteFunc(slices.Clone(m.targets), func(to target) bool {
		return to.ServiceID != of.ServiceID || to.at.NetworkID != of.at.NetworkID
	})}
}

// replicaAddrs returns the address that the replica of a service has or had last, or nil if it never had one. Like
// the virtual IP, it does not depend on health. A Sentinel that gets another answer during a failover
// records the primary twice, and then refuses its own configuration at the next start.
func (t *Table) replicaAddrs(tasks *matches, of target) []netip.Addr {
	if addrs := tasks.addrs(target.serves, target.stays, target.runs); addrs != nil {
		return addrs
	}
	return lastAddr(t.currentClaims(false).claims, of)
}

// passedReplicaAddrs is like replicaAddrs, but leaves out a task that has yet to pass its probe. The address of an
// ended task stands in for it: that refuses connections until the successor serves.
func (t *Table) passedReplicaAddrs(tasks *matches, of target) []netip.Addr {
	if addrs := tasks.addrs(target.serves, target.listedUnready, target.hasPassed); addrs != nil {
		return addrs
	}
	view := t.currentClaims(false)
	if view.services[of.ServiceID].KeepsAddresses && tasks.addrs(target.runs) == nil {
		return lastAddr(view.claims, of) // its claim does not end between two tasks
	}
	ended := make(network.Claims)
	for a, c := range view.claims {
		if c.ServiceID == of.ServiceID && c.Ended {
			ended[a] = c
		}
	}
	return lastAddr(ended, of)
}

// lastAddr returns the address that the service of a target has claimed last for a task, or nil.
func lastAddr(claims network.Claims, of target) []netip.Addr {
	if last := claims.LastOf(of.at.NetworkID, network.Owner{ServiceID: of.ServiceID}); last.IsValid() {
		return []netip.Addr{last}
	}
	return nil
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
	return to.serves() || to.listedUnready() || q.isJoiningPeer(to)
}

// aliasIsHostname reports whether the name is the host name of a running task, and not its service's own
// name. In a Compose project, each fixed host name is also an alias.
func (m *matches) aliasIsHostname(to target) bool {
	return m.best.kind == byAlias && to.Hostname.Name == m.name && to.shortName() != m.name && to.stays()
}
