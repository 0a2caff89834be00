// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/network"
	"satld/swarmspec"
)

// An overlay network spans all nodes. The store has its subnet, its VXLAN number and the
// addresses of tasks and nodes. A node's own address is the gateway of its tasks, and the
// source of the traffic that the node redirects.
const (
	firstVNI = 4097

	// OverlayBits is the prefix length of a network that does not request a
	// subnet, as in Docker. That of the ingress network is shorter by ingressBits.
	OverlayBits = 24
	ingressBits = 4
)

// subnetPool is where overlay networks that request no subnet get theirs from.
type subnetPool struct {
	ranges []netip.Prefix
	bits   int // prefix length of such a subnet
}

// poolOf returns the cluster's pool, or one with defaultRange if the cluster has none.
func poolOf(c *api.Cluster, defaultRange netip.Prefix) (subnetPool, error) {
	pool := subnetPool{bits: OverlayBits}
	if c != nil {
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
// others. The search begins at network.FirstOverlays, and continues at the beginning of the pool.
func freeSubnet(pool netip.Prefix, bits int, overlaps func(netip.Prefix) bool) (netip.Prefix, bool) {
	starts := []netip.Addr{pool.Masked().Addr()}
	if first := network.FirstOverlays.Addr(); pool.Contains(first) {
		starts = []netip.Addr{first, starts[0]}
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

// takenSubnets are the subnets that a new overlay network must not overlap.
type takenSubnets []takenSubnet

type takenSubnet struct {
	subnet netip.Prefix
	owner  string // "network web", "the network pool of node vm (its --network-pool)"
}

// add adds a subnet unless it is invalid.
func (t *takenSubnets) add(subnet netip.Prefix, owner string) {
	if subnet.IsValid() {
		*t = append(slices.Clip(*t), takenSubnet{subnet, owner})
	}
}

func (t takenSubnets) overlap(p netip.Prefix) bool {
	return slices.ContainsFunc(t, func(o takenSubnet) bool { return o.subnet.Overlaps(p) })
}

// Prefix lengths of overlay networks. The smallest has space for the reserved
// addresses (see addressPool.allocate), a node and a few tasks. The largest is
// what nodes accept for any network.
const (
	smallestOverlay = 29
	largestOverlay  = 8
)

// checkOverlay returns an error for a requested subnet that a node would refuse later, when it
// gets a task in the network.
func checkOverlay(subnet netip.Prefix, taken takenSubnets) error {
	a := subnet.Addr()
	switch {
	case subnet.Bits() > smallestOverlay:
		return fmt.Errorf("subnet %s is too small for an overlay network, in which every node and task has an address: use a /%d to /%d",
			subnet, largestOverlay, smallestOverlay)
	case subnet.Bits() < largestOverlay:
		return fmt.Errorf("subnet %s is too large for a network: use a /%d to /%d", subnet, largestOverlay, smallestOverlay)
	case a.IsLoopback() || a.IsMulticast() || a.IsLinkLocalUnicast() || a.As4()[0] == 0 || a.As4()[0] >= 240:
		return fmt.Errorf("subnet %s is not a range of addresses for hosts", subnet)
	}
	return taken.check(subnet)
}

// checkOverlay6 is like checkOverlay for the IPv6 subnet of a network.
func checkOverlay6(subnet, subnet6 netip.Prefix, taken takenSubnets) error {
	if longest := 128 - 32 + subnet.Bits(); subnet6.Bits() > longest {
		return fmt.Errorf("subnet %s is too small: an overlay network needs an IPv6 address for each one in %s: use a /%d or larger", subnet6, subnet, longest)
	}
	return taken.check(subnet6)
}

// check returns an error if the subnet overlaps one that is taken.
func (t takenSubnets) check(subnet netip.Prefix) error {
	for _, o := range t {
		switch {
		case !o.subnet.Overlaps(subnet):
		case strings.HasPrefix(o.owner, "network "):
			return fmt.Errorf("subnet %s overlaps %s of %s: choose another", subnet, o.subnet, o.owner)
		default:
			return fmt.Errorf("subnet %s overlaps %s, %s: choose another", subnet, o.subnet, o.owner)
		}
	}
	return nil
}

var errSubnetStopping = status.Error(codes.FailedPrecondition, "the subnet is that of a removed network whose tasks are still stopping: try again when they have ended")

const (
	// stoppingWait is how long a new network waits for such a subnet. It covers the default grace period.
	stoppingWait = 12 * time.Second
	stoppingPoll = 100 * time.Millisecond
)

// CreateNetwork stores a network as storeNetwork does, but waits for the subnet of a network that was just removed, as
// when a stack is deployed again.
func CreateNetwork(ctx context.Context, s *store.MemoryStore, network *api.Network, defaultPool netip.Prefix) error {
	for begun := time.Now(); ; {
		err := storeNetwork(s, network, defaultPool)
		if !errors.Is(err, errSubnetStopping) || time.Since(begun) >= stoppingWait || !loop.Sleep(ctx, stoppingPoll) {
			return err
		}
	}
}

// storeNetwork stores a network. It gives an overlay network its subnet and
// VXLAN number. defaultPool is used if the cluster has no address pool.
func storeNetwork(s *store.MemoryStore, network *api.Network, defaultPool netip.Prefix) error {
	err := s.Update(func(tx store.Tx) error {
		others := slices.Collect(storepeek.EachNetwork(tx))
		nodes, tasks := slices.Collect(storepeek.EachNode(tx)), slices.Collect(storepeek.EachTask(tx))
		if network.Spec.Ingress {
			if i := slices.IndexFunc(others, func(n *api.Network) bool { return n.Spec.Ingress }); i >= 0 {
				return status.Errorf(codes.AlreadyExists, "ingress network (%s) is already present", others[i].ID)
			}
		}
		pool, err := poolOf(storepeek.Cluster(tx), defaultPool)
		if err != nil {
			return err
		}
		if err := completeOverlay(network, withStopping(others, tasks), nodes, pool); err != nil {
			if completeOverlay(network.Copy(), others, nodes, pool) == nil {
				return errSubnetStopping
			}
			return status.Error(codes.InvalidArgument, err.Error())
		}
		if err := limits.CheckNetwork(tx, network); err != nil {
			return err
		}
		return store.CreateNetwork(tx, network)
	})
	if errors.Is(err, store.ErrNameConflict) || errors.Is(err, store.ErrExist) {
		return status.Errorf(codes.AlreadyExists, "network with name %s already exists", network.Spec.Annotations.Name)
	}
	return err
}

// withStopping adds removed networks whose tasks are still stopping: their nodes cannot join a network with
// the same subnet yet.
func withStopping(networks []*api.Network, tasks []*api.Task) []*api.Network {
	out := slices.Clone(networks)
	for _, t := range tasks {
		for _, at := range t.Networks {
			if t.Status.State <= api.TaskStateRunning && !slices.ContainsFunc(out, func(n *api.Network) bool { return n.ID == at.Network.ID }) {
				out = append(out, at.Network)
			}
		}
	}
	return out
}
