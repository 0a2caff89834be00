// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// claims returns a copy of the claims in which Ended is up to date. Only the cluster knows when
// a task of an overlay network has ended, but not before this node has released its address.
func (s *state) claims() Claims {
	out, leased := maps.Clone(s.Claims), s.taken()
	for a, c := range out {
		c.Ended = !c.VIP && !leased[a] && (c.Ended || !s.ofCluster(c))
		out[a] = c
	}
	return out
}

// ofCluster reports whether the cluster decides a claim, and not this node.
func (s *state) ofCluster(c Claim) bool { return c.ServiceID != "" && s.Networks[c.NetworkID].VNI != 0 }

// kept returns the address that a plain container had last in a network, under its ID or else its name.
func (s *state) kept(networkID string, o Owner) (addr netip.Addr) {
	if o.ContainerID == "" {
		return addr
	}
	for a, c := range s.Claims {
		switch {
		case c.NetworkID != networkID || c.ServiceID != "":
		case c.ContainerID == o.ContainerID:
			return a
		case c.Container == o.Container && (!addr.IsValid() || c.Since.After(s.Claims[addr].Since)):
			addr = a
		}
	}
	return addr
}

// holder returns the container that has an address of either family, and its interface.
func (s *state) holder(addr netip.Addr) (containerID string, a Attachment, held bool) {
	for id, at := range s.Leases {
		for _, a := range at {
			if addr.IsValid() && (a.Addr.Addr() == addr || a.Addr6.Addr() == addr) {
				return id, a, true
			}
		}
	}
	return "", a, false
}

// pickUnclaimed is like pick, but prefers addresses without a claim. If there are none, it
// returns a spare one.
func (s *state) pickUnclaimed(n networkRecord, o Owner, taken map[netip.Addr]bool, now time.Time) (netip.Addr, time.Duration, error) {
	avoid := maps.Clone(taken)
	for a := range s.Claims {
		avoid[a] = true
	}
	addr, wait, err := pick(n.Network, n.Cursor, avoid, s.Released, now)
	if err == nil {
		return addr, wait, nil
	}
	if spare := s.claims().Spare(n.ID, now); len(spare) > 0 {
		delete(avoid, s.Claims.Reclaim(spare, o.ServiceID, now))
	}
	return pick(n.Network, n.Cursor, avoid, s.Released, now)
}

// claim keeps the addresses of an attachment for the owner of its place. An address that the
// user chose needs no claim, and the cluster makes those of tasks in overlay networks.
func (s *state) claim(a Attachment, p Place, now time.Time) {
	addr := a.Addr.Addr()
	c := Claim{NetworkID: a.NetworkID, Owner: p.Owner, Addr6: a.Addr6.Addr(), Since: now.UTC().Round(0)}
	if s.ofCluster(c) {
		return
	}
	maps.DeleteFunc(s.Claims, func(other netip.Addr, old Claim) bool {
		return other == addr || c.Addr6.IsValid() && old.Addr6 == c.Addr6 ||
			old.NetworkID == c.NetworkID && c.ContainerID != "" && old.ContainerID == c.ContainerID
	})
	if s.claimable(p) {
		s.Claims[addr] = c
	}
}

func (s *state) claimable(p Place) bool {
	if s.Networks[p.NetworkID].VNI != 0 {
		return p.Owner.ContainerID != ""
	}
	return p.Owner != Owner{} && !p.Addr.IsValid()
}

// unclaimed reports whether a container lacks a claim, because an older daemon started it.
func (s *state) unclaimed(containerID string, places []Place) bool {
	return slices.ContainsFunc(s.Leases[containerID], func(a Attachment) bool {
		_, has := s.Claims[a.Addr.Addr()]
		return !has && slices.ContainsFunc(places, func(p Place) bool { return p.NetworkID == a.NetworkID && s.claimable(p) })
	})
}

// settleClaims ends the claims of this node's networks that are no longer needed, and gives a
// virtual IP to each service with a task in them.
func (s *state) settleClaims(now time.Time) {
	type place struct{ service, network string }
	claims, wanted := s.claims(), make(map[place]bool)
	for a, c := range claims {
		if s.Services == nil || c.ServiceID == "" || s.ofCluster(c) {
			continue
		}
		switch service, at := s.Services[c.ServiceID], (place{c.ServiceID, c.NetworkID}); {
		case service.Releases(c):
			delete(claims, a)
		case c.VIP:
			wanted[at] = false
		case c.NetworkID == DefaultID && !service.Named:
			// No client could learn it, and each start of a task would have to wait for the packet filter.
		case !c.Ended && service.VIP && slices.Contains(service.Networks, c.NetworkID):
			if _, decided := wanted[at]; !decided {
				wanted[at] = true
			}
		}
	}
	for at, want := range wanted {
		if want {
			leased := s.taken()
			claims.AddVIP(s.Networks[at.network].Network, at.service, func(a netip.Addr) bool { return leased[a] }, now)
		}
	}
	count := make(map[string]int)
	for _, c := range claims {
		count[c.NetworkID]++
	}
	for id, n := range count {
		if n <= maxSpare {
			continue
		}
		for _, a := range claims.Excess(id, now) {
			if !s.ofCluster(claims[a]) {
				delete(claims, a)
			}
		}
	}
	for a, c := range claims {
		c.Ended = s.Claims[a].Ended && s.ofCluster(c)
		claims[a] = c
	}
	s.Claims = claims
}

// Claims returns the claims in this node's networks, and the services that they may belong to.
// The caller must not change the services.
func (m *Manager) Claims() (Claims, map[string]Service) {
	s := m.file.get()
	return s.claims(), s.Services
}

// VIP returns the virtual IP of a service in a network, which is invalid if it has none on this node.
func (m *Manager) VIP(serviceID, networkID string) (addr netip.Addr) {
	s := m.file.get()
	for a, c := range s.Claims {
		if c.VIP && c.ServiceID == serviceID && c.NetworkID == networkID {
			return a
		}
	}
	return addr
}

// NamedVIP is like VIP, but only for a service whose name resolves to it.
func (m *Manager) NamedVIP(serviceID, networkID string) netip.Addr {
	if !m.file.get().Services[serviceID].Named {
		return netip.Addr{}
	}
	return m.VIP(serviceID, networkID)
}

// Kept returns the address that a container of that ID or name had last in a network, or an invalid one.
func (m *Manager) Kept(networkID string, o Owner) netip.Addr { return m.file.get().kept(networkID, o) }

var errUnchanged = errors.New("unchanged")

// SetClaims replaces what this node knows from the cluster, and reports whether that changed
// anything. It is recorded, so that the next daemon redirects the same addresses from its start.
func (m *Manager) SetClaims(from ClusterClaims) (changed bool, err error) {
	if from.Services == nil {
		return false, nil
	}
	err = m.file.change(func(s *state) error {
		before := m.file.get()
		s.Services = from.Services
		maps.DeleteFunc(s.Claims, func(_ netip.Addr, c Claim) bool { return s.ofCluster(c) })
		for a, c := range from.Overlays {
			if n := s.Networks[c.NetworkID]; n.VNI != 0 && n.Subnet.Contains(a) && a != n.Gateway {
				c.Addr6 = n.addr6(a)
				s.Claims[a] = c
			}
		}
		s.settleClaims(time.Now())
		if maps.Equal(s.Claims, before.Claims) && before.Services != nil && maps.EqualFunc(s.Services, before.Services, Service.equal) {
			return errUnchanged
		}
		return nil
	})
	if errors.Is(err, errUnchanged) {
		return false, nil
	}
	return err == nil, err
}

// MarkUsed records that clients have connected to addresses, of either family. It returns those
// for which the cluster must record that, by the ID of their network.
func (m *Manager) MarkUsed(addrs []netip.Addr) (overlays map[string][]netip.Addr, err error) {
	overlays = make(map[string][]netip.Addr)
	err = m.file.change(func(s *state) error {
		result := errUnchanged
		for a, c := range s.Claims {
			switch {
			case c.VIP || !slices.Contains(addrs, a) && !slices.Contains(addrs, c.Addr6):
			case s.ofCluster(c):
				overlays[c.NetworkID] = append(overlays[c.NetworkID], a)
			default:
				c.Used = time.Now().UTC().Round(0)
				s.Claims[a], result = c, nil
			}
		}
		return result
	})
	if errors.Is(err, errUnchanged) {
		err = nil
	}
	return overlays, err
}
