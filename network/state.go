// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
)

// state records which networks this node has and which container has which
// address.
type state struct {
	Version int `json:"version"`
	// Boot is the kernel's boot ID. Networks outlive a reboot, everything else
	// does not.
	Boot     string                   `json:"boot,omitempty"`
	Networks map[string]networkRecord `json:"networks"`
	Leases   map[string][]Attachment  `json:"leases"` // by container ID
	// Released has the time at which each address was released, until it can be
	// used again.
	Released map[netip.Addr]time.Time `json:"released,omitempty"`
	// Making holds interfaces that are being created and have no mark yet, by
	// their temporary name.
	Making map[string]unfinished `json:"making,omitempty"`
	// Claims outlive a reboot. Use the method claims for their field Ended.
	Claims   Claims             `json:"claims,omitempty"`
	Services map[string]Service `json:"services,omitzero"` // see ClusterClaims; never modified
}

type networkRecord struct {
	Network
	Cursor netip.Addr `json:"cursor"` // the last address that was assigned
	// removing is set while the links are deleted: no container can be attached. It is
	// not written to disk.
	removing bool
}

const stateVersion = 1

// reuseDelay is how long a released address is not used again. It is twice the
// lifetime of our DNS answers (5 s), so that no cached answer leads to another
// container (case gate-dns-4).
const reuseDelay = 10 * time.Second

func newState(boot string) *state {
	return &state{
		Version: stateVersion, Boot: boot,
		Networks: map[string]networkRecord{}, Leases: map[string][]Attachment{}, Released: map[netip.Addr]time.Time{}, Making: map[string]unfinished{},
		Claims: Claims{},
	}
}

// clone returns a copy that can be changed independently.
func (s *state) clone() *state {
	c := *s
	c.Networks, c.Leases, c.Released, c.Making = maps.Clone(s.Networks), maps.Clone(s.Leases), maps.Clone(s.Released), maps.Clone(s.Making)
	c.Claims = maps.Clone(s.Claims)
	return &c
}

// networks returns all networks, the node's own first.
func (s *state) networks() []Network {
	all := make([]Network, 0, len(s.Networks))
	for _, n := range s.Networks {
		all = append(all, n.Network)
	}
	slices.SortFunc(all, func(a, b Network) int {
		switch {
		case a.ID == DefaultID:
			return -1
		case b.ID == DefaultID:
			return 1
		}
		return strings.Compare(a.Bridge, b.Bridge)
	})
	return all
}

// setNetwork adds a network or changes its settings.
func (s *state) setNetwork(n Network) {
	s.Networks[n.ID] = networkRecord{Network: n, Cursor: s.Networks[n.ID].Cursor}
}

// attachedTo returns the containers with an address in a network.
func (s *state) attachedTo(networkID string) (containerIDs []string) {
	for id, at := range s.Leases {
		if slices.ContainsFunc(at, func(a Attachment) bool { return a.NetworkID == networkID }) {
			containerIDs = append(containerIDs, id)
		}
	}
	slices.Sort(containerIDs)
	return containerIDs
}

// lease gives a container an address in each place, in addition to those that it
// has. If a subnet has only recently released addresses left, it leases none and
// returns how long to wait.
//
// The place with the default route comes first.
func (s *state) lease(containerID string, places []Place, now time.Time) (at []Attachment, wait time.Duration, err error) {
	s.expireReleased(now)
	taken, names := s.taken(), make(map[string]bool)
	has := make(map[string]Attachment)
	for _, a := range s.Leases[containerID] {
		has[a.NetworkID], names[a.Interface] = a, true
	}
	rank := make(map[string]int)
	for _, place := range places {
		n, known := s.Networks[place.NetworkID]
		if !known || n.removing {
			return nil, 0, fmt.Errorf("network %s: %w", place.NetworkID, errdefs.ErrNotFound)
		}
		if slices.ContainsFunc(at, func(a Attachment) bool { return a.NetworkID == n.ID }) {
			return nil, 0, fmt.Errorf("network %s is named twice: %w", n.Name, errdefs.ErrInvalidArgument)
		}
		if rank[n.ID] = place.Priority; n.Internal {
			rank[n.ID] = math.MinInt
		}
		if a, ok := has[n.ID]; ok {
			at = append(at, a)
			continue
		}
		kept := s.kept(n.ID, place.Owner)
		addr, wait, err := s.choose(n, containerID, place, kept, taken, now)
		if err != nil || wait > 0 {
			return nil, wait, err
		}
		if n.VNI != 0 {
			place.Addr6 = n.addr6(addr)
		}
		if old := s.Claims[addr].Addr6; addr == kept && !place.Addr6.IsValid() && !taken[old] {
			place.Addr6 = old
		}
		if n.OnLAN() && !place.Addr6.IsValid() {
			place.Addr6 = n.lanAddr6(addr)
		}
		if taken[place.Addr6] && place.Addr6.IsValid() && place.Owner.ServiceID != "" {
			return nil, dyingPoll, s.inUse(n.Network, place.Addr6.String(), place.Addr6)
		}
		addr6, err := s.chooseIPv6(n.Network, place.Addr6, taken)
		if err != nil {
			return nil, 0, err
		}
		name := freeInterface(names)
		names[name] = true
		at = append(at, Attachment{
			NetworkID: n.ID, Addr: netip.PrefixFrom(addr, n.Subnet.Bits()), Addr6: addr6, Gateway: n.Gateway,
			Gateway6: n.Gateway6, MAC: cmp.Or(place.MAC, macOf(addr)), Interface: name, LinkLocal: place.LinkLocal,
			LAN: n.OnLAN(),
		})
		if !place.Addr.IsValid() && addr != kept {
			n.Cursor = addr
			s.Networks[n.ID] = n
		}
	}
	for i, place := range places {
		s.claim(at[i], place, now)
	}
	// Clients behind the LAN's router expect their answers from there.
	slices.SortStableFunc(at, func(a, b Attachment) int {
		return cmp.Or(cmp.Compare(rank[b.NetworkID], rank[a.NetworkID]), lanFirst(a, b))
	})
	s.Leases[containerID] = at
	s.settleClaims(now)
	return at, 0, nil
}

func lanFirst(a, b Attachment) int {
	switch {
	case a.LAN == b.LAN:
		return 0
	case a.LAN:
		return -1
	}
	return 1
}

// freeInterface returns the first of eth0, eth1, ... that is not in use.
func freeInterface(used map[string]bool) string {
	for i := 0; ; i++ {
		if name := fmt.Sprintf("eth%d", i); !used[name] {
			return name
		}
	}
}

// choose returns the wanted address if it can be used in the network. If none is wanted,
// it returns the kept one, or else the next free one. An error with a wait may pass.
func (s *state) choose(n networkRecord, containerID string, place Place, kept netip.Addr, taken map[netip.Addr]bool, now time.Time) (addr netip.Addr, wait time.Duration, err error) {
	wanted := place.Addr
	switch {
	case place.MAC != "" && n.VNI != 0:
		return netip.Addr{}, 0, fmt.Errorf("network %s is an overlay, where other nodes derive MAC addresses from IP addresses: a custom one is not supported: %w", n.Name, errdefs.ErrInvalidArgument)
	case !wanted.IsValid() && n.OnLAN():
		return netip.Addr{}, 0, fmt.Errorf("network %s is on a LAN, and the cluster has assigned no address: upgrade satld on its managers: %w", n.Name, errdefs.ErrInvalidArgument)
	case !wanted.IsValid() && n.VNI == 0 && kept.IsValid() && !taken[kept]:
		return kept, 0, nil
	case !wanted.IsValid() && n.VNI == 0:
		return s.pickUnclaimed(n, place.Owner, taken, now)
	case !wanted.IsValid():
		return netip.Addr{}, 0, fmt.Errorf("network %s is an overlay, which requires an address: %w", n.Name, errdefs.ErrInvalidArgument)
	case !n.Subnet.Contains(wanted):
		return netip.Addr{}, 0, fmt.Errorf("network %s: Invalid address %s: It does not belong to any of this network's subnets: %w", n.Name, wanted, errdefs.ErrInvalidArgument)
	case wanted == n.Gateway || wanted == n.Subnet.Addr() || wanted == lastOf(n.Subnet):
		return netip.Addr{}, 0, fmt.Errorf("network %s: %s is not an address for a container in %s: %w", n.Name, wanted, n.Subnet, errdefs.ErrInvalidArgument)
	case taken[wanted] && s.heldByEarlierRun(containerID, wanted):
		return netip.Addr{}, dyingPoll, nil
	case n.VNI == 0 && s.Claims[wanted].VIP:
		return netip.Addr{}, 0, fmt.Errorf("network %s: address %s: Address already in use, as the virtual IP of service %s: %w", n.Name, wanted, s.Claims[wanted].ServiceID, errdefs.ErrConflict)
	}
	if place.Owner.ServiceID != "" {
		wait = dyingPoll // a task gets the address of an ended one, possibly before this node has detached that
	}
	if taken[wanted] {
		return netip.Addr{}, wait, s.inUse(n.Network, wanted.String(), wanted)
	}
	if held := s.macHolder(n.ID, place.MAC); held.IsValid() {
		return netip.Addr{}, wait, s.inUse(n.Network, place.MAC, held)
	}
	return wanted, 0, nil
}

// inUse returns the error for an IP or MAC address of the container that has the IP address held.
func (s *state) inUse(n Network, addr string, held netip.Addr) error {
	by := ""
	if id, _, known := s.holder(held); known {
		by = fmt.Sprintf(", by container %.12s", id)
	}
	return fmt.Errorf("network %s: address %s: Address already in use%s: %w", n.Name, addr, by, errdefs.ErrConflict)
}

const (
	// dyingPoll is the time between two attempts to get an address that an ended container still has.
	dyingPoll = 250 * time.Millisecond
	// detachWait is how long a task waits for that. If it fails, its successor gets another address.
	detachWait = 2 * time.Minute
)

// heldByEarlierRun reports whether another run of the same container has an
// address. Runs of a jail are named ID, ID-2, ID-3 and so on.
func (s *state) heldByEarlierRun(containerID string, addr netip.Addr) bool {
	container, _, _ := strings.Cut(containerID, "-")
	for id, at := range s.Leases {
		if of, _, _ := strings.Cut(id, "-"); of == container && id != containerID {
			if slices.ContainsFunc(at, func(a Attachment) bool { return a.Addr.Addr() == addr }) {
				return true
			}
		}
	}
	return false
}

// leave ends a container's lease in one network.
func (s *state) leave(containerID, networkID string, now time.Time) {
	left := []Attachment{}
	for _, a := range s.Leases[containerID] {
		if a.NetworkID == networkID {
			s.free(a, now)
		} else {
			left = append(left, a)
		}
	}
	s.Leases[containerID] = left
}

// release ends a container's lease.
func (s *state) release(containerID string, now time.Time) {
	for _, a := range s.Leases[containerID] {
		s.free(a, now)
	}
	delete(s.Leases, containerID)
}

// free remembers when the addresses of an interface were released.
func (s *state) free(a Attachment, now time.Time) {
	s.Released[a.Addr.Addr()] = now
	if c, ok := s.Claims[a.Addr.Addr()]; ok && !s.ofCluster(c) {
		c.Since = now.UTC().Round(0)
		s.Claims[a.Addr.Addr()] = c
	}
	if a.Addr6.IsValid() {
		s.Released[a.Addr6.Addr()] = now
	}
}

// taken returns the addresses of all containers.
func (s *state) taken() map[netip.Addr]bool {
	t := make(map[netip.Addr]bool, len(s.Leases))
	for _, at := range s.Leases {
		for _, a := range at {
			t[a.Addr.Addr()], t[a.Addr6.Addr()] = true, true
		}
	}
	return t
}

// expireReleased forgets addresses whose delay is over. If an address was
// released in the future, because the clock was set back, its delay starts now.
func (s *state) expireReleased(now time.Time) {
	for a, at := range s.Released {
		if now.Sub(at) >= reuseDelay {
			delete(s.Released, a)
		} else if at.After(now) {
			s.Released[a] = now
		}
	}
}

// wires returns the links that a container should have. It fails if one of its
// networks is being removed.
func (s *state) wires(containerID string) ([]wire, error) {
	var out []wire
	routed, routed6 := false, false
	for _, a := range s.Leases[containerID] {
		n, known := s.Networks[a.NetworkID]
		if !known {
			return nil, fmt.Errorf("network %s: %w", a.NetworkID, errdefs.ErrNotFound)
		}
		w := wire{Attachment: a, Bridge: cmp.Or(n.Parent, n.Bridge), MTU: n.mtu(), Isolated: n.Isolated}
		if !n.Internal && !routed {
			w.Default, routed = true, true
		}
		if w.Gateway6 = n.Gateway6; !n.Internal && !routed6 && a.Addr6.IsValid() {
			w.Default6, routed6 = true, true
		}
		out = append(out, w)
	}
	return out, nil
}
