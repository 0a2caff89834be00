// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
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
	if swarmspec.BypassesVirtualIP(spec) {
		// Proxies have the replica's address, so it must lead to a successor that has another.
		service.Distinct = false
	}
	service.KeepsAddresses = keepsAddresses(spec, d, *service)
}

// keepsAddresses reports whether each replica passes its addresses on to its next task, because peers may know it by
// them.
func keepsAddresses(spec *api.ServiceSpec, d traits.Description, service network.Service) bool {
	database := d.Pinned() && d.Stores() && (d.Single || d.Members)
	// In Docker Compose, a container that is restarted or recreated in practice gets its address back.
	likeContainer := d.Single && facts.OfCompose(spec.Annotations.Labels)
	if d.Lifetime.IsJob() || !database && !likeContainer {
		return false
	}
	if likeContainer && keepsOnlyAfterEnd(spec, d) {
		return true
	}
	rollbackOverlaps := spec.Rollback != nil && spec.Rollback.Order == api.UpdateConfig_START_FIRST && !d.MustStopFirst()
	if d.Order != traits.StopFirst || rollbackOverlaps {
		return false
	}
	// A kept address leads to a task that is still starting. That must not cost a request that another task would get.
	othersStandIn := !d.Single && !service.Distinct
	return !othersStandIn
}

// keepsOnlyAfterEnd reports whether peers know a replica by its address, although satld lets its tasks overlap. It
// passes the address on only if no other task is left, as after a crash.
func keepsOnlyAfterEnd(spec *api.ServiceSpec, d traits.Description) bool {
	return d.Order == traits.DerivedStartFirst && swarmspec.BypassesVirtualIP(spec)
}

// hasOtherTask reports whether another task of a task's service has an address, and has not ended.
func hasOtherTask(t *api.Task, pools map[string]*addressPool) bool {
	for _, at := range t.Networks {
		if pool := pools[at.Network.ID]; pool != nil {
			for _, holders := range pool.holders {
				if slices.ContainsFunc(holders, func(o *api.Task) bool { return o.ServiceID == t.ServiceID && o.ID != t.ID }) {
					return true
				}
			}
		}
	}
	return false
}

// anyNode stands for the node of a task that the scheduler has yet to place. If it chooses another node than that of
// a task with the same address, it returns the task to the allocator without that address.
const anyNode = "*"

// inheritAddresses gives a task the addresses that its slot had last. nodeID is anyNode, or has the task's data. With
// "", the task gets only addresses that no other task has.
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
		sameNode := nodeID == anyNode || nodeID != "" && volumeNode(o) == nodeID
		return !sameNode || !takeTurns(o, t)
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
