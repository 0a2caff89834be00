// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/traits"
	"satld/network"
	"satld/swarmspec"
)

// setIdentity records how far the address of a task must lead to that very task.
func setIdentity(service *network.Service, spec *api.ServiceSpec) {
	c := spec.Task.GetContainer()
	if c == nil {
		return
	}
	d := traits.OfService(spec)
	service.BySlot = d.MayReplicate() || strings.Contains(c.Hostname, ".Task.Slot")
	if d.MayReplicate() && service.Named {
		// Proxies have the virtual IP, so none depends on the addresses of ended tasks.
		service.Distinct = true
	}
	if swarmspec.ResolvesToReplica(spec) {
		// Proxies have the replica's address, so it must lead to a successor that has another.
		service.Distinct = false
	}
	service.KeepsAddresses = keepsAddresses(spec, d, *service)
}

// keepsAddresses reports whether each replica passes its addresses on to its next task, because peers may know it by
// them.
func keepsAddresses(spec *api.ServiceSpec, d traits.Description, service network.Service) bool {
	if d.Lifetime.IsJob() || !d.Pinned() || !d.Stores() {
		return false
	}
	if !d.Single && !d.Members {
		return false
	}
	rollbackOverlaps := spec.Rollback != nil && spec.Rollback.Order == api.UpdateConfig_START_FIRST && !d.MustStopFirst()
	if d.Order != traits.StopFirst || rollbackOverlaps {
		return false
	}
	// A kept address leads to a task that is still starting. That must not cost a request that another task would get.
	othersStandIn := !d.Single && !service.Distinct
	return !othersStandIn
}

// inheritAddresses gives a task the addresses that its slot had last. nodeID has its data, or is "" if that is lost.
func inheritAddresses(t *api.Task, nodeID string, pools map[string]*addressPool) {
	for _, at := range t.Networks {
		pool := pools[at.Network.ID]
		if _, has := swarmspec.AttachmentAddr(at); has || pool == nil {
			continue
		}
		if addr, ok := pool.inherit(t, nodeID); ok {
			at.Addresses = []string{addr.String()}
		}
	}
}

// inherit returns the last address of a task's slot. An old task may still have it, if both take turns on one node.
func (a *addressPool) inherit(t *api.Task, nodeID string) (netip.Prefix, bool) {
	addr := a.claims.LastOf(a.networkID, network.Owner{ServiceID: t.ServiceID, Slot: network.SlotOf(t.Slot, t.NodeID)})
	reclaimed := a.used[addr] && len(a.holders[addr]) == 0 // by another slot, earlier in this pass
	mayOverlap := slices.ContainsFunc(a.holders[addr], func(o *api.Task) bool {
		if neverStarts(o) {
			return false
		}
		return nodeID == "" || volumeNode(o) != nodeID || !takeTurns(o, t)
	})
	if !addr.IsValid() || a.reserved[addr] || reclaimed || mayOverlap {
		return netip.Prefix{}, false
	}
	a.used[addr], a.holders[addr] = true, append(a.holders[addr], t)
	return netip.PrefixFrom(addr, a.subnet.Bits()), true
}

// takeTurns reports whether two tasks in one slot of a stop-first service never run at the same time.
func takeTurns(old, next *api.Task) bool {
	if old.DesiredState > api.TaskStateRunning {
		return true
	}
	if next.DesiredState > api.TaskStateRunning {
		return true // it never starts, and an address of its own would become the slot's last
	}
	// The orchestrator takes the order from the old task, which may lack the unnamed volume of the next.
	sameOrder := traits.OfTask(old).MustStopFirst() || !traits.OfTask(next).MustStopFirst()
	oneWaits := old.DesiredState == api.TaskStateReady || next.DesiredState == api.TaskStateReady
	return oneWaits && sameOrder
}
