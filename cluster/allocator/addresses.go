// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/route"
	"satld/internal/store/records"
	"satld/network"
	"satld/swarmspec"
)

// addressPool allocates addresses of one overlay network, or of one on a LAN.
type addressPool struct {
	networkID string
	subnet    netip.Prefix
	gateway   netip.Addr
	picksFrom netip.Prefix        // invalid: all addresses are fixed
	reserved  map[netip.Addr]bool // only for those that ask for them
	used      map[netip.Addr]bool
	recent    map[netip.Addr]bool // of tasks that ended: reused only when no other is free
	claims    network.Claims
	spare     []netip.Addr // claimed ones that can be reclaimed, in that order
	now       time.Time    // of the pass
	last      netip.Addr   // allocated last; the search continues after it, so that cached DNS answers do not lead to new tasks

	stopping map[string]bool            // IDs of the services with a task that is being stopped
	holders  map[netip.Addr][]*api.Task // those that have not ended
	fixed    []fixedHolder
}

// newAddressPool returns the pool of a network in which nodes and tasks have
// their addresses.
func newAddressPool(n *api.Network, subnet netip.Prefix, nodes []*api.Node, tasks []*api.Task) *addressPool {
	a := &addressPool{
		networkID: n.ID, subnet: subnet, used: map[netip.Addr]bool{}, recent: map[netip.Addr]bool{},
		stopping: map[string]bool{}, holders: map[netip.Addr][]*api.Task{},
	}
	limits := limitsOf(n, subnet)
	a.gateway, a.picksFrom, a.reserved = limits.Gateway, limits.Range, reservedIn(limits)
	up := make(map[string]bool, len(nodes))
	for _, node := range nodes {
		up[node.ID] = node.Status.State == api.NodeStatus_READY
		for _, at := range node.Attachments {
			if at.Network != nil && at.Network.ID == n.ID {
				a.markUsed(at, true)
			}
		}
	}
	var newest uint64
	for _, t := range tasks {
		for _, at := range t.Networks {
			if at.Network == nil || at.Network.ID != n.ID {
				continue
			}
			live := t.Status.State <= api.TaskStateRunning
			addr, ok := a.markUsed(at, live)
			if ok && live {
				a.holders[addr] = append(a.holders[addr], t)
				a.noteFixed(t, at)
			}
			if ok && live && t.DesiredState > api.TaskStateRunning && t.ServiceID != "" && up[t.NodeID] {
				a.stopping[t.ServiceID] = true
			}
			if ok && cmp.Or(cmp.Compare(t.Meta.Version.Index, newest), addr.Compare(a.last)) > 0 {
				newest, a.last = t.Meta.Version.Index, addr
			}
		}
	}
	return a
}

// respect makes the pool give the addresses that a service has claimed to others only when no other is free.
func (a *addressPool) respect(claims network.Claims, now time.Time) {
	a.claims, a.spare, a.now = claims, claims.Spare(a.networkID, now), now
}

// MarkUsed marks the address of an attachment as used and returns it.
func (a *addressPool) markUsed(at *api.NetworkAttachment, live bool) (netip.Addr, bool) {
	p, ok := swarmspec.AttachmentAddr(at)
	if !ok || !a.subnet.Contains(p.Addr()) {
		return netip.Addr{}, false
	}
	if live {
		a.used[p.Addr()] = true
	} else {
		a.recent[p.Addr()] = true
	}
	return p.Addr(), true
}

// free reports whether a container can have the address: see allocate.
func (a *addressPool) free(addr netip.Addr) bool {
	return a.subnet.Contains(addr) && a.subnet.Contains(addr.Next()) && addr != a.subnet.Addr() && addr != a.gateway && !a.used[addr]
}

// allocate returns a free address, for a task of a service or with "" for another use. Three are
// reserved: the network's own, the gateway and the broadcast address.
func (a *addressPool) allocate(serviceID string) (netip.Prefix, bool) {
	a.spare = slices.DeleteFunc(a.spare, func(addr netip.Addr) bool { return a.used[addr] || a.reserved[addr] })
	if addr := a.claims.Surplus(a.spare, a.subnet, serviceID, a.now); addr.IsValid() {
		a.used[addr] = true
		return netip.PrefixFrom(addr, a.subnet.Bits()), true
	}
	if !a.picksFrom.IsValid() {
		return netip.Prefix{}, false
	}
	first := a.picksFrom.Masked().Addr()
	start := first
	if a.picksFrom.Contains(a.last.Next()) {
		start = a.last.Next()
	}
	for _, reuseRecent := range []bool{false, true} {
		for addr := start; ; {
			if _, claimed := a.claims[addr]; !claimed && a.free(addr) && !a.reserved[addr] && (reuseRecent || !a.recent[addr]) {
				a.used[addr], a.last = true, addr
				return netip.PrefixFrom(addr, a.subnet.Bits()), true
			}
			if addr = addr.Next(); !a.picksFrom.Contains(addr) {
				addr = first
			}
			if addr == start {
				break
			}
		}
	}
	if len(a.spare) == 0 {
		return netip.Prefix{}, false
	}
	addr := a.claims.Reclaim(a.spare, serviceID, a.now)
	if a.stopping[serviceID] && a.claims[addr].Misleads(serviceID, a.now) {
		return netip.Prefix{}, false // one of its own is about to be free
	}
	a.used[addr] = true
	return netip.PrefixFrom(addr, a.subnet.Bits()), true
}

// scatter makes the next search begin at a place that depends on a task's ID. The ingress network has no claims, so a
// search in order would soon reuse the address of a removed task, to which a node without its daemon still sends.
func (a *addressPool) scatter(taskID string) {
	addr := a.subnet.Masked().Addr().As4()
	offset := crc32.ChecksumIEEE([]byte(taskID)) >> a.subnet.Bits()
	binary.BigEndian.PutUint32(addr[:], binary.BigEndian.Uint32(addr[:])+max(offset, 1))
	a.last = netip.AddrFrom4(addr)
}

// overlayPlan holds the networks and nodes to write. Afterwards every overlay network has its
// subnet, and every node an address in each.
type overlayPlan struct {
	networks []*api.Network
	nodes    []*api.Node
	// pools are the addresses of each network, by its ID, for tasks.
	pools map[string]*addressPool
}

// planOverlays returns the missing parts of networks and nodes.
func planOverlays(v allocView, claims overlayClaims, now time.Time) (p overlayPlan, err error) {
	p.pools = make(map[string]*addressPool)
	networks, nodes := slices.Clone(v.networks), v.nodes
	// The oldest first: if two request the same subnet, the same one always
	// gets it.
	slices.SortFunc(networks, records.OldestFirst)
	tasks := make(map[string][]*api.Task) // by the ID of their network
	for _, t := range slices.Concat(v.tasks, v.bystanders) {
		for _, at := range t.Networks {
			if at.Network != nil {
				tasks[at.Network.ID] = append(tasks[at.Network.ID], t)
			}
		}
	}
	var overlays []*api.Network
	for i, n := range networks {
		if !swarmspec.ClusterAssigns(n) {
			continue
		}
		if _, done := assignedSubnet(n); !done {
			n = n.Copy()
			if serr := completeOverlay(n, networks, nodes, v.pool); serr != nil {
				err = errors.Join(err, fmt.Errorf("network %s: %w", n.Spec.Annotations.Name, serr))
				continue
			}
			networks[i] = n
			p.networks = append(p.networks, n)
		}
		subnet, _ := assignedSubnet(n)
		p.pools[n.ID] = newAddressPool(n, subnet, nodes, tasks[n.ID])
		p.pools[n.ID].respect(claims[n.ID], now)
		p.pools[n.ID].reserveFixed(v.services)
		if swarmspec.IsOverlay(n) {
			overlays = append(overlays, n)
		} else {
			p.pools[n.ID].noteRemovedLANs(v)
		}
	}
	for _, node := range nodes {
		next, changed, aerr := attachNode(node, overlays, p.pools, v.unread)
		err = errors.Join(err, aerr)
		if changed {
			p.nodes = append(p.nodes, next)
		}
	}
	return p, err
}

// attachNode gives a node an address in each overlay network, and removes its addresses in
// networks that no longer exist. unread is allocView.unread.
func attachNode(node *api.Node, overlays []*api.Network, pools map[string]*addressPool, unread map[string]bool) (next *api.Node, changed bool, err error) {
	has := make(map[string]bool)
	var kept []*api.NetworkAttachment
	for _, at := range node.Attachments {
		if at.Network == nil || pools[at.Network.ID] == nil && !unread[at.Network.ID] {
			changed = true
			continue
		}
		if len(at.Aliases) == 0 { // with an alias it belongs to a container
			has[at.Network.ID] = true
		}
		kept = append(kept, at)
	}
	for _, n := range overlays {
		if has[n.ID] {
			continue
		}
		addr, ok := pools[n.ID].allocate("")
		if !ok {
			err = errors.Join(err, fmt.Errorf("network %s has no address left for node %s", n.Spec.Annotations.Name, node.ID))
			continue
		}
		kept = append(kept, &api.NetworkAttachment{Network: n.Copy(), Addresses: []string{addr.String()}})
		changed = true
	}
	if !changed {
		return node, false, err
	}
	shallow := *node
	shallow.Attachments = kept
	return &shallow, true, err
}

// takeAddresses gives a task the addresses that the cluster assigns. full names a network that has
// none left.
func takeAddresses(t *api.Task, pools map[string]*addressPool) (full string) {
	for _, at := range t.Networks {
		pool := pools[at.Network.ID]
		if pool == nil {
			continue
		}
		if p, has := swarmspec.AttachmentAddr(at); has && pool.subnet.Contains(p.Addr()) {
			continue
		}
		if at.Network.Spec.Ingress {
			pool.scatter(t.ID)
		}
		addr, ok := pool.allocate(t.ServiceID)
		if !ok {
			return at.Network.Spec.Annotations.Name
		}
		at.Addresses = []string{addr.String()}
	}
	return ""
}

// publishes reports whether a task's service publishes a port on all nodes.
func publishes(t *api.Task) bool { return swarmspec.Publishes(t.Endpoint, api.PublishModeIngress) }

func routed(t *api.Task) bool { return route.In(t.ServiceAnnotations.Labels) }

// attachments returns the networks that a task is in: those of its own spec, or else of its
// service's, and the ingress network if other nodes need that to reach it. The executor handles networks
// that are not in the store, such as the host's, and addresses in networks that are not
// overlays.
func attachments(t *api.Task, s *api.Service, networks map[string]*api.Network) []*api.NetworkAttachment {
	configs := t.Spec.Networks
	if len(configs) == 0 && s != nil {
		configs = s.Spec.Networks
	}
	var out []*api.NetworkAttachment
	for _, c := range configs {
		n := networks[c.Target]
		if n == nil {
			continue
		}
		out = append(out, &api.NetworkAttachment{
			Network:              n.Copy(),
			Aliases:              append([]string(nil), c.Aliases...),
			Addresses:            append([]string(nil), c.Addresses...),
			DriverAttachmentOpts: c.DriverAttachmentOpts,
		})
	}
	if publishes(t) || routed(t) && !swarmspec.InOverlay(&api.Task{Networks: out}) {
		for _, n := range networks {
			if n.Spec.Ingress {
				out = append(out, &api.NetworkAttachment{Network: n.Copy()})
			}
		}
	}
	return out
}
