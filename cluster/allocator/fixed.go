// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/fixedaddr"
	"satld/internal/store/records"
	"satld/network"
	"satld/orchestrator"
	"satld/swarmspec"
)

// A task with a fixed address must never run beside another with that address. The leader cannot know whether a
// task on a silent node still runs, but a node knows that of its own containers. So a task gets its address only on
// the node of each predecessor that has not ended, and that node lets them take turns (network.Manager.Lease).

func hasFixedAddress(t *api.Task) bool { return fixedaddr.First(t.Spec.Networks) != "" }

// reserveFixed keeps the fixed addresses of all services from being picked for others.
func (a *addressPool) reserveFixed(services []*api.Service) {
	for addr := range fixedIn(a.networkID, services) {
		a.reserved[addr] = true
	}
}

// fixedIn returns the names of services by their fixed addresses in a network.
func fixedIn(networkID string, services []*api.Service) map[netip.Addr]string {
	owners := make(map[netip.Addr]string)
	for _, s := range services {
		for _, c := range s.Spec.Task.Networks {
			if c.Target != networkID {
				continue
			}
			if addr := fixedaddr.Of(c.DriverAttachmentOpts).IPv4; addr.IsValid() {
				owners[addr] = s.Spec.Annotations.Name
			}
		}
	}
	return owners
}

// takeFixed gives a task its fixed addresses, or returns why it has to wait. nodeID is the node that it is bound to, or "".
func takeFixed(t *api.Task, nodeID string, pools map[string]*addressPool) (wait string) {
	for _, at := range t.Networks {
		addr, pool := fixedaddr.Of(at.DriverAttachmentOpts).IPv4, pools[at.Network.ID]
		if !addr.IsValid() || pool == nil {
			continue
		}
		if user := pool.otherUser(addr, t, nodeID); user != "" {
			return fmt.Sprintf("address %s in network %s is in use by %s", addr, at.Network.Spec.Annotations.Name, user)
		}
	}
	for _, at := range t.Networks {
		if addr, pool := fixedaddr.Of(at.DriverAttachmentOpts).IPv4, pools[at.Network.ID]; addr.IsValid() && pool != nil {
			pool.used[addr], pool.holders[addr] = true, append(pool.holders[addr], t)
			at.Addresses = []string{netip.PrefixFrom(addr, pool.subnet.Bits()).String()}
		}
	}
	return ""
}

// otherUser names who keeps a task from having an address on a node, or returns "".
func (a *addressPool) otherUser(addr netip.Addr, t *api.Task, nodeID string) string {
	if a.claims[addr].VIP {
		return "a virtual IP"
	}
	if a.used[addr] && len(a.holders[addr]) == 0 {
		return "a node or a container"
	}
	for _, o := range a.holders[addr] {
		takesTurns := slotOf(o) == slotOf(t) && nodeID != "" && volumeNode(o) == nodeID
		if o.ID != t.ID && !neverStarts(o) && !takesTurns {
			return "task " + orchestrator.Name(o)
		}
	}
	return ""
}

// mayRun reports whether a task runs or may yet start, as far as the leader knows.
func mayRun(t *api.Task) bool {
	return t.Status.State > api.TaskStateNew && t.Status.State <= api.TaskStateRunning && !neverStarts(t)
}

func neverStarts(t *api.Task) bool { return t.NodeID == "" && t.DesiredState > api.TaskStateRunning }

// placeByAddress narrows the placement that a task has by its data to the node that has its fixed address.
func (p *volumePlacer) placeByAddress(t *api.Task, at placement) placement {
	if at.wait != "" || t.NodeID != "" || !hasFixedAddress(t) {
		return at
	}
	addr := fixedaddr.First(t.Spec.Networks)
	earlier := filter(p.all, func(o *api.Task) bool {
		return slotOf(o) == slotOf(t) && o.ID != t.ID && p.nodes[volumeNode(o)] != nil && (hasFixedAddress(o) || holdsFixedOf(o, t))
	})
	slices.SortFunc(earlier, func(a, b *api.Task) int { return records.OldestFirst(b, a) })
	if i := slices.IndexFunc(earlier, mayRun); i >= 0 {
		nodeID := volumeNode(earlier[i])
		if at.nodeID != "" && at.nodeID != nodeID {
			return placement{volume: addr, wait: fmt.Sprintf("address %s is still used on node %s by the previous task", addr, p.host(nodeID))}
		}
		return placement{volume: cmp.Or(at.volume, addr), nodeID: nodeID, wait: p.addressUnusable(t, addr, nodeID)}
	}
	// It could run anywhere now, but the last node is known to reach the LAN.
	if i := slices.IndexFunc(earlier, mayHaveRun); i >= 0 && at.nodeID == "" && p.addressUnusable(t, addr, earlier[i].NodeID) == "" {
		return placement{volume: addr, nodeID: earlier[i].NodeID}
	}
	return at
}

// holdsFixedOf reports whether a task happens to have an address that its successor asks for.
func holdsFixedOf(o, t *api.Task) bool {
	return slices.ContainsFunc(t.Spec.Networks, func(c *api.NetworkAttachmentConfig) bool {
		wanted := fixedaddr.Of(c.DriverAttachmentOpts).IPv4
		return slices.ContainsFunc(addressesOf(o.Networks), func(a overlayAddr) bool { return a.networkID == c.Target && a.addr == wanted })
	})
}

// addressUnusable returns why the node that has a task's address cannot run it, and what to do, or "".
func (p *volumePlacer) addressUnusable(t *api.Task, addr, nodeID string) string {
	n, host := p.nodes[nodeID], p.host(nodeID)
	on := fmt.Sprintf("address %s is on node %s, which ", addr, host)
	const move = ". To move the address, scale the service to 0 and back to 1"
	switch {
	case n.Status.State == api.NodeStatus_DOWN:
		return on + fmt.Sprintf("is down and may still use it: start that node. If it is lost, switch it off and run `docker node rm --force %s`", host)
	case n.Spec.Availability == api.NodeAvailabilityDrain:
		return on + "is drained: the address moves when its task has stopped"
	case n.Spec.Availability == api.NodeAvailabilityPause:
		return on + "is paused: activate it" + move
	case !orchestrator.Allows(orchestrator.SpecOf(t).Placement, n):
		return on + "the service's placement constraints exclude" + move
	}
	return ""
}

// limitsOf returns what the user has said about the addresses of a network whose subnet is known.
func limitsOf(n *api.Network, subnet netip.Prefix) network.Network {
	limits, _ := swarmspec.BridgeOf(n) // checked at its creation
	limits.Subnet = subnet
	if !limits.OnLAN() {
		limits.Gateway, limits.Range = netip.Addr{}, subnet
	}
	limits.Gateway = cmp.Or(limits.Gateway, subnet.Addr().Next())
	return limits
}

// assignedSubnet returns the subnet of a network in which the cluster assigns the addresses. ok is false for
// other networks, and until an overlay network has its subnet.
func assignedSubnet(n *api.Network) (subnet netip.Prefix, ok bool) {
	if swarmspec.IsLAN(n) {
		subnet, _ = subnetsOf(n)
		return subnet, subnet.IsValid()
	}
	subnet, _, ok = swarmspec.OverlayOf(n)
	return subnet, ok
}

// reservedIn returns the auxiliary addresses of a network.
func reservedIn(n network.Network) map[netip.Addr]bool {
	reserved := make(map[netip.Addr]bool)
	for text := range strings.FieldsSeq(n.Reserved) {
		if addr, err := netip.ParseAddr(text); err == nil { // BridgeOf has written them
			reserved[addr] = true
		}
	}
	return reserved
}
