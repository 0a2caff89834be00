// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/fixedaddr"
	"satld/internal/store/records"
	"satld/network"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// A task with a fixed address must never run beside another with that address. The leader cannot know whether a
// task on a silent node still runs, but a node knows that of its own containers. So a task gets its address only on
// the node of each predecessor that has not ended, and that node lets them take turns (network.Manager.Lease).

func hasFixedAddress(t *api.Task) bool { return fixedaddr.First(t.Spec.Networks) != "" }

// reserveFixed keeps the fixed addresses of all services from being picked for others.
func (a *addressPool) reserveFixed(services []*api.Service) {
	maps.Copy(a.reserved, keptIn(a.networkID, services))
}

// keptIn returns the fixed addresses in a network, with those to which a rollback would return.
func keptIn(networkID string, services []*api.Service) map[netip.Addr]bool {
	kept := make(map[netip.Addr]bool)
	for _, s := range services {
		for _, spec := range []*api.ServiceSpec{&s.Spec, s.PreviousSpec} {
			if addr := wantedIn(networkID, spec); addr.IsValid() {
				kept[addr] = true
			}
		}
	}
	return kept
}

// wantedIn returns the IPv4 address that a spec, which may be nil, asks for in a network. It is invalid if there is none.
func wantedIn(networkID string, spec *api.ServiceSpec) netip.Addr {
	if spec == nil {
		return netip.Addr{}
	}
	for _, c := range spec.Task.Networks {
		if c.Target == networkID {
			return fixedaddr.Of(c.DriverAttachmentOpts).IPv4
		}
	}
	return netip.Addr{}
}

// fixedIn returns the names of services by their fixed addresses in a network.
func fixedIn(networkID string, services []*api.Service) map[netip.Addr]string {
	owners := make(map[netip.Addr]string)
	for _, s := range services {
		if addr := wantedIn(networkID, &s.Spec); addr.IsValid() {
			owners[addr] = s.Spec.Annotations.Name
		}
	}
	return owners
}

// fixedHolder is a task that has not ended, with the fixed addresses that it has got in a network.
type fixedHolder struct {
	task  *api.Task
	addrs fixedaddr.Addresses
}

// noteFixed records the fixed addresses of a task in the pool's network, if it has any.
func (a *addressPool) noteFixed(t *api.Task, at *api.NetworkAttachment) {
	if addrs := fixedaddr.Of(at.DriverAttachmentOpts); addrs.Name() != "" {
		a.fixed = append(a.fixed, fixedHolder{t, addrs})
	}
}

// noteRemovedLANs records the fixed addresses in removed networks of driver macvlan. A new network may be on the same LAN.
func (a *addressPool) noteRemovedLANs(v allocView) {
	for _, t := range slices.Concat(v.tasks, v.bystanders) {
		for _, at := range t.Networks {
			if at.Network == nil || !swarmspec.IsLAN(at.Network) || !mayRun(t) {
				continue
			}
			exists := v.unread[at.Network.ID] || slices.ContainsFunc(v.networks, func(n *api.Network) bool { return n.ID == at.Network.ID })
			if !exists {
				a.noteFixed(t, at)
			}
		}
	}
}

// takeFixed gives a task its fixed addresses, or returns why it has to wait. nodeID is the node that it is bound to, or "".
func (p *volumePlacer) takeFixed(t *api.Task, nodeID string, pools map[string]*addressPool) (wait string) {
	assigned := filter(t.Networks, func(at *api.NetworkAttachment) bool { return pools[at.Network.ID] != nil })
	for _, at := range assigned {
		if addr, user := p.otherUser(pools[at.Network.ID], fixedaddr.Of(at.DriverAttachmentOpts), t, nodeID); user != "" {
			return fmt.Sprintf("address %s in network %s is in use by %s", addr, at.Network.Spec.Annotations.Name, user)
		}
	}
	for _, at := range assigned {
		pool := pools[at.Network.ID]
		pool.noteFixed(t, at)
		if addr := fixedaddr.Of(at.DriverAttachmentOpts).IPv4; addr.IsValid() {
			pool.used[addr], pool.holders[addr] = true, append(pool.holders[addr], t)
			at.Addresses = []string{netip.PrefixFrom(addr, pool.subnet.Bits()).String()}
		}
	}
	return ""
}

// otherUser returns one of the addresses that a task cannot have on a node, and what has it. user is "" if all are free.
func (p *volumePlacer) otherUser(a *addressPool, wanted fixedaddr.Addresses, t *api.Task, nodeID string) (addr, user string) {
	inTheWay := func(o *api.Task) bool {
		takesTurns := slotOf(o) == slotOf(t) && nodeID != "" && volumeNode(o) == nodeID
		return o.ID != t.ID && !neverStarts(o) && !takesTurns
	}
	for _, o := range a.fixed {
		if shared := wanted.Shared(o.addrs); shared != "" && inTheWay(o.task) {
			return shared, p.userName(o.task)
		}
	}
	holders := a.holders[wanted.IPv4] // also those that have not asked for it
	if i := slices.IndexFunc(holders, inTheWay); i >= 0 {
		return wanted.IPv4.String(), p.userName(holders[i])
	}
	if a.claims[wanted.IPv4].VIP {
		return wanted.IPv4.String(), "a virtual IP"
	}
	if a.used[wanted.IPv4] && len(holders) == 0 {
		return wanted.IPv4.String(), "a node or a container"
	}
	return "", ""
}

// userName names a task that has an address, with what to do if its node is down.
func (p *volumePlacer) userName(t *api.Task) string {
	name := "task " + task.Name(t)
	if n := p.nodes[t.NodeID]; n != nil && n.Status.State == api.NodeStatus_DOWN {
		return fmt.Sprintf("%s on node %s, which %s", name, p.host(n.ID), p.isDown(n.ID))
	}
	return name
}

// isDown says that a node with an address is down, and what to do.
func (p *volumePlacer) isDown(nodeID string) string {
	return fmt.Sprintf("is down and may still use it: start that node. If it is lost, switch it off and run `docker node rm --force %s`", p.host(nodeID))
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
	if last := p.lastUser(t, earlier); last != nil {
		nodeID := volumeNode(last)
		if at.nodeID != "" && at.nodeID != nodeID {
			return placement{volume: addr, wait: fmt.Sprintf("address %s is still used on node %s by the previous task", addr, p.host(nodeID))}
		}
		return placement{volume: cmp.Or(at.volume, addr), nodeID: nodeID, wait: p.addressUnusable(t, addr, nodeID)}
	}
	// It could run anywhere now, but the last node is known to reach the LAN.
	if i := slices.IndexFunc(earlier, mayHaveRun); i >= 0 && at.nodeID == "" && p.mayReturnTo(t, earlier[i].NodeID) {
		return placement{volume: addr, nodeID: earlier[i].NodeID}
	}
	return at
}

// lastUser returns the one of a slot's tasks, newest first, whose node may still use their address, or nil.
func (p *volumePlacer) lastUser(t *api.Task, earlier []*api.Task) *api.Task {
	if i := slices.IndexFunc(earlier, mayRun); i >= 0 {
		return earlier[i]
	}
	// The leader gives a task up after its node has been down for a day, but that node may only be cut off. When
	// it returns, it stops the task without a report.
	orphaned := func(o *api.Task) bool { return o.Status.State == api.TaskStateOrphaned }
	i := slices.IndexFunc(earlier, func(o *api.Task) bool { return orphaned(o) || mayHaveRun(o) })
	if i < 0 || !orphaned(earlier[i]) {
		return nil
	}
	if nodeID := earlier[i].NodeID; p.nodes[nodeID].Status.State != api.NodeStatus_DOWN && p.addressUnusable(t, "", nodeID) != "" {
		return nil // no report would end the wait
	}
	return earlier[i]
}

// mayReturnTo reports whether a task that could run anywhere can start on a node.
func (p *volumePlacer) mayReturnTo(t *api.Task, nodeID string) bool {
	n := p.nodes[nodeID]
	return p.addressUnusable(t, "", nodeID) == "" && !swarmspec.ShutsDown(n) && !hasFullDisk(n)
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
		return on + p.isDown(nodeID)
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
