// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/network"
	"satld/swarmspec"
)

// An overlay network spans all nodes. The store has its subnet, its VXLAN number and the
// addresses of tasks and nodes. A node's own address is the gateway of its tasks, and the
// source of the traffic that the node redirects.
const (
	firstVNI = 4097

	// overlayBits is the prefix length of a network that does not request a
	// subnet, as in Docker. That of the ingress network is shorter by ingressBits.
	overlayBits = 24
	ingressBits = 4
)

// DefaultOverlayPool is where overlay networks get their subnets from by default, as in Docker.
var DefaultOverlayPool = netip.MustParsePrefix("10.0.0.0/8")

// firstSubnet is where the search for a free subnet begins, in a pool that contains it. The
// beginning of 10.0.0.0/8 is often the host's own network.
var firstSubnet = netip.MustParseAddr("10.89.0.0")

// subnetPool is where overlay networks that request no subnet get theirs from.
type subnetPool struct {
	ranges []netip.Prefix
	bits   int // prefix length of such a subnet
}

// poolOf returns the cluster's pool, or one with defaultRange if the cluster has none.
func poolOf(clusters []*api.Cluster, defaultRange netip.Prefix) (subnetPool, error) {
	pool := subnetPool{bits: overlayBits}
	for _, c := range clusters {
		if c.SubnetSize > 0 && c.SubnetSize <= 32 {
			pool.bits = int(c.SubnetSize)
		}
		for _, text := range c.DefaultAddressPool {
			p, err := netip.ParsePrefix(text)
			if err != nil {
				return pool, fmt.Errorf("parse the cluster's address pool: %w", err)
			}
			pool.ranges = append(pool.ranges, p.Masked())
		}
	}
	if len(pool.ranges) == 0 {
		pool.ranges = []netip.Prefix{defaultRange}
	}
	return pool, nil
}

// free returns the first free subnet for a network. The ingress network gets a larger one,
// because all published tasks are in it, but never most of a range.
func (p subnetPool) free(ingress bool, overlaps func(netip.Prefix) bool) (netip.Prefix, bool) {
	for _, r := range p.ranges {
		bits := max(p.bits, r.Bits())
		if ingress {
			bits = min(bits, max(p.bits-ingressBits, r.Bits()+2))
		}
		if subnet, ok := freeSubnet(r, bits, overlaps); ok {
			return subnet, true
		}
	}
	return netip.Prefix{}, false
}

var errPoolEmpty = errors.New("the pool of overlay networks has no free subnet: choose one with --subnet")

// subnetsOf returns the subnets that a network has or requests. A missing one is invalid.
func subnetsOf(n *api.Network) (v4, v6 netip.Prefix) {
	if v4, v6 = swarmspec.SubnetsOf(n.IPAM); v4.IsValid() {
		return v4, v6
	}
	return swarmspec.SubnetsOf(n.Spec.IPAM)
}

// completeOverlay gives an overlay network its subnets and VXLAN number, unless it has them.
// others are all other networks; nodes are those that will be in it.
func completeOverlay(n *api.Network, others []*api.Network, nodes []*api.Node, pool subnetPool) error {
	if _, _, done := swarmspec.OverlayOf(n); done || !swarmspec.IsOverlay(n) {
		return nil
	}
	numbers := map[uint32]bool{}
	var taken takenSubnets
	for _, o := range others {
		if o.ID == n.ID {
			continue
		}
		v4, v6 := subnetsOf(o)
		taken.add(v4, "network "+o.Spec.Annotations.Name)
		taken.add(v6, "network "+o.Spec.Annotations.Name)
		if _, vni, ok := swarmspec.OverlayOf(o); ok {
			numbers[vni] = true
		}
	}
	known := taken
	for _, node := range nodes {
		own, _ := netip.ParsePrefix(swarmspec.EngineLabel(node, swarmspec.PoolLabel)) // invalid if it has described none
		known.add(own.Masked(), fmt.Sprintf("the network pool of node %s (its --network-pool)", swarmspec.NodeName(node)))
	}
	subnet, subnet6 := subnetsOf(n)
	if subnet.IsValid() {
		if err := checkOverlay(subnet, known); err != nil {
			return err
		}
	} else {
		var ok bool
		if subnet, ok = pool.free(n.Spec.Ingress, known.overlap); !ok {
			// A network that some nodes cannot join is better than none.
			if subnet, ok = pool.free(n.Spec.Ingress, taken.overlap); !ok {
				return errPoolEmpty
			}
		}
	}
	configs := []*api.IPAMConfig{{Subnet: subnet.String(), Gateway: subnet.Addr().Next().String()}}
	if n.Spec.Ipv6Enabled {
		subnet6 = cmp.Or(subnet6, network.LocalSubnet(n.ID))
		if err := checkOverlay6(subnet, subnet6, taken); err != nil {
			return err
		}
		configs = append(configs, &api.IPAMConfig{Family: api.IPAMConfig_IPV6, Subnet: subnet6.String(), Gateway: subnet6.Addr().Next().String()})
	}
	vni := uint32(firstVNI)
	for numbers[vni] {
		vni++
	}
	n.IPAM = &api.IPAMOptions{Driver: &api.Driver{Name: "default"}, Configs: configs}
	swarmspec.SetVNI(n, vni)
	return nil
}

// freeSubnet returns the first prefix of the given length in the pool that does not overlap
// others. The search begins at firstSubnet, and continues at the beginning of the pool.
func freeSubnet(pool netip.Prefix, bits int, overlaps func(netip.Prefix) bool) (netip.Prefix, bool) {
	starts := []netip.Addr{pool.Masked().Addr()}
	if pool.Contains(firstSubnet) {
		starts = []netip.Addr{firstSubnet, starts[0]}
	}
	for _, start := range starts {
		p, ok := netip.PrefixFrom(start, bits).Masked(), true
		for ; ok && pool.Contains(p.Addr()); p, ok = nextPrefix(p) {
			if !overlaps(p) {
				return p, true
			}
		}
	}
	return netip.Prefix{}, false
}

// nextPrefix returns the following prefix of the same length.
func nextPrefix(p netip.Prefix) (netip.Prefix, bool) {
	a := p.Addr().As4()
	n := uint64(a[0])<<24 | uint64(a[1])<<16 | uint64(a[2])<<8 | uint64(a[3])
	if n += 1 << (32 - p.Bits()); n > 1<<32-1 {
		return netip.Prefix{}, false
	}
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}), p.Bits()), true
}

// addressPool allocates addresses of one overlay network.
type addressPool struct {
	subnet netip.Prefix
	used   map[netip.Addr]bool
	recent map[netip.Addr]bool // of tasks that ended: reused only when no other is free
	claims network.Claims
	spare  []netip.Addr // claimed ones that can be reclaimed, in that order
	now    time.Time    // of the pass
	last   netip.Addr   // allocated last; the search continues after it, so that cached DNS answers do not lead to new tasks

	stopping map[string]bool // IDs of the services with a task that is being stopped
}

// newAddressPool returns the pool of a network in which nodes and tasks have
// their addresses.
func newAddressPool(n *api.Network, subnet netip.Prefix, nodes []*api.Node, tasks []*api.Task) *addressPool {
	a := &addressPool{subnet: subnet, used: map[netip.Addr]bool{}, recent: map[netip.Addr]bool{}, stopping: map[string]bool{}}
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
			if ok && live && t.DesiredState > api.TaskStateRunning && t.ServiceID != "" && up[t.NodeID] {
				a.stopping[t.ServiceID] = true
			}
			if ok && t.Meta.Version.Index >= newest {
				newest, a.last = t.Meta.Version.Index, addr
			}
		}
	}
	return a
}

// respect makes the pool reclaim the addresses that services have claimed only when no other is free.
func (a *addressPool) respect(networkID string, claims network.Claims, now time.Time) {
	a.claims, a.spare, a.now = claims, claims.Spare(networkID, now), now
}

// markUsed marks the address of an attachment as used and returns it.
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
	first := a.subnet.Addr().Next().Next()
	return a.subnet.Contains(addr) && a.subnet.Contains(addr.Next()) && !addr.Less(first) && !a.used[addr]
}

// allocate returns a free address, for a task of a service or with "" for another use. Three are
// reserved: the network's own, the first (shown as the gateway) and the broadcast address.
func (a *addressPool) allocate(serviceID string) (netip.Prefix, bool) {
	first := a.subnet.Addr().Next().Next()
	start := first
	if a.last.IsValid() && a.subnet.Contains(a.last.Next().Next()) {
		start = a.last.Next()
	}
	for _, reuseRecent := range []bool{false, true} {
		for addr, wrapped := start, false; ; {
			if !a.subnet.Contains(addr.Next()) { // addr is the broadcast address
				if wrapped {
					break
				}
				addr, wrapped = first, true
				continue
			}
			if _, claimed := a.claims[addr]; !claimed && !a.used[addr] && (reuseRecent || !a.recent[addr]) {
				a.used[addr], a.last = true, addr
				return netip.PrefixFrom(addr, a.subnet.Bits()), true
			}
			addr = addr.Next()
			if wrapped && addr == start {
				break
			}
		}
	}
	if a.spare = slices.DeleteFunc(a.spare, func(addr netip.Addr) bool { return a.used[addr] }); len(a.spare) == 0 {
		return netip.Prefix{}, false
	}
	addr := a.claims.Reclaim(a.spare, serviceID, a.now)
	if a.stopping[serviceID] && a.claims[addr].Misleads(serviceID, a.now) {
		return netip.Prefix{}, false // one of its own is about to be free
	}
	a.used[addr] = true
	return netip.PrefixFrom(addr, a.subnet.Bits()), true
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
	slices.SortFunc(networks, func(a, b *api.Network) int {
		return cmp.Or(cmp.Compare(created(a.Meta), created(b.Meta)), cmp.Compare(a.ID, b.ID))
	})
	var overlays []*api.Network
	for i, n := range networks {
		if !swarmspec.IsOverlay(n) {
			continue
		}
		if _, _, done := swarmspec.OverlayOf(n); !done {
			n = n.Copy()
			if serr := completeOverlay(n, networks, nodes, v.pool); serr != nil {
				err = errors.Join(err, fmt.Errorf("network %s: %w", n.Spec.Annotations.Name, serr))
				continue
			}
			networks[i] = n
			p.networks = append(p.networks, n)
		}
		subnet, _, _ := swarmspec.OverlayOf(n)
		p.pools[n.ID] = newAddressPool(n, subnet, nodes, v.tasks)
		p.pools[n.ID].respect(n.ID, claims[n.ID], now)
		overlays = append(overlays, n)
	}
	for _, node := range nodes {
		next, changed, aerr := attachNode(node, overlays, p.pools)
		err = errors.Join(err, aerr)
		if changed {
			p.nodes = append(p.nodes, next)
		}
	}
	return p, err
}

func created(m api.Meta) int64 {
	if m.CreatedAt == nil {
		return 0
	}
	return m.CreatedAt.Seconds*1e9 + int64(m.CreatedAt.Nanos)
}

// attachNode gives a node an address in each overlay network, and removes its addresses in
// networks that no longer exist.
func attachNode(node *api.Node, overlays []*api.Network, pools map[string]*addressPool) (next *api.Node, changed bool, err error) {
	has := make(map[string]bool)
	next = node.Copy()
	next.Attachments = slices.DeleteFunc(next.Attachments, func(at *api.NetworkAttachment) bool {
		gone := at.Network == nil || pools[at.Network.ID] == nil
		if !gone && len(at.Aliases) == 0 { // with an alias it belongs to a container
			has[at.Network.ID] = true
		}
		changed = changed || gone
		return gone
	})
	for _, n := range overlays {
		if has[n.ID] {
			continue
		}
		addr, ok := pools[n.ID].allocate("")
		if !ok {
			err = errors.Join(err, fmt.Errorf("network %s has no address left for node %s", n.Spec.Annotations.Name, node.ID))
			continue
		}
		next.Attachments = append(next.Attachments, &api.NetworkAttachment{Network: n.Copy(), Addresses: []string{addr.String()}})
		changed = true
	}
	return next, changed, err
}
