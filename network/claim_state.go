// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// claims returns a copy of the claims in which Ended is up to date.
func (s *state) claims() Claims {
	out, leased := make(Claims, len(s.Claims)), s.taken()
	for a, c := range s.Claims {
		c.Ended = s.ended(c, leased[a])
		out[a] = c
	}
	return out
}

// ended returns the current value of a claim's field Ended. Only the cluster knows when a task of
// an overlay network has ended, but not before this node has released its address.
func (s *state) ended(c Claim, leased bool) bool {
	return !c.VIP && !leased && (c.Ended || !s.ofCluster(c))
}

// ofCluster reports whether the cluster decides a claim, and not this node.
func (s *state) ofCluster(c Claim) bool { return c.ServiceID != "" && s.Networks[c.NetworkID].VNI != 0 }

// kept returns the address that a plain container had last in a network, under its ID or else its name.
// For a task it returns that of its slot, if its service keeps addresses.
func (s *state) kept(networkID string, o Owner) (addr netip.Addr) {
	if s.Services[o.ServiceID].KeepsAddresses {
		return s.claims().LastOf(networkID, o)
	}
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

// pickUnclaimed is like pick, but returns a surplus address of the owner's service, or else one without a
// claim, or else a spare one.
func (s *state) pickUnclaimed(n networkRecord, o Owner, taken map[netip.Addr]bool, now time.Time) (netip.Addr, time.Duration, error) {
	claims := s.claims()
	if claims.maySurplus(n.Network, o.ServiceID) {
		if addr := s.Claims.Surplus(claims.Spare(n.ID, now), n.Subnet, o.ServiceID, now); addr.IsValid() {
			return addr, 0, nil
		}
	}
	avoid := maps.Clone(taken)
	for a := range s.Claims {
		avoid[a] = true
	}
	addr, wait, err := pick(n.Network, n.Cursor, avoid, s.Released, now)
	if err == nil {
		return addr, wait, nil
	}
	if spare := claims.Spare(n.ID, now); len(spare) > 0 {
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
	if s.Networks[p.NetworkID].OnLAN() {
		return false
	}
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

// membership is a service in one of its networks.
type membership struct{ service, network string }

// settleClaims makes the claims of this node's networks follow their services, and gives a
// virtual IP to each service with a task in them.
func (s *state) settleClaims(now time.Time) {
	leased, wanted, spare := s.taken(), make(map[membership]bool), make(map[string]int)
	own := s.claims()
	maps.DeleteFunc(own, func(_ netip.Addr, c Claim) bool { return s.ofCluster(c) })
	if s.Services != nil {
		own.Follow(s.Services, now)
	}
	for a, c := range own {
		stored := c
		stored.Ended = false // the leases tell
		s.Claims[a] = stored
		if c.Ended {
			spare[c.NetworkID]++
		}
		if s.Services == nil || c.ServiceID == "" {
			continue
		}
		switch service, at := s.Services[c.ServiceID], (membership{c.ServiceID, c.NetworkID}); {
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
			s.addVIP(at, leased, now)
		}
	}
	for id, n := range spare {
		if n <= maxSpare && s.Networks[id].VNI == 0 { // in an overlay, those of tasks count too
			continue
		}
		for _, a := range s.claims().Excess(id, now) {
			if !s.ofCluster(s.Claims[a]) {
				delete(s.Claims, a)
			}
		}
	}
}

func (s *state) addVIP(at membership, leased map[netip.Addr]bool, now time.Time) {
	claims := s.claims()
	claims.AddVIP(s.Networks[at.network].Network, at.service, func(a netip.Addr) bool { return leased[a] }, now)
	for a, c := range claims {
		if c.VIP && c.ServiceID == at.service {
			c.ServiceName = s.Services[at.service].Name
			s.Claims[a] = c
		}
	}
}

// Claims returns the claims in this node's networks, and the services that they may belong to.
// The caller must not change the services.
func (m *Manager) Claims() (Claims, map[string]Service) {
	s := m.file.get()
	return s.claims(), s.Services
}

// vipIndex has the virtual IPs of a state. It never changes.
type vipIndex struct {
	of    *state
	addrs map[membership]netip.Addr
}

// VIP returns the virtual IP of a service in a network, which is invalid if it has none on this node.
func (m *Manager) VIP(serviceID, networkID string) netip.Addr {
	s, index := m.file.get(), m.vips.Load()
	if index == nil || index.of != s {
		index = &vipIndex{of: s, addrs: make(map[membership]netip.Addr)}
		for a, c := range s.Claims {
			if c.VIP {
				index.addrs[membership{c.ServiceID, c.NetworkID}] = a
			}
		}
		m.vips.Store(index)
	}
	return index.addrs[membership{serviceID, networkID}]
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
		accepts := func(a netip.Addr, c Claim) bool {
			n := s.Networks[c.NetworkID]
			return n.VNI != 0 && n.Subnet.Contains(a) && a != n.Gateway
		}
		maps.DeleteFunc(s.Claims, func(a netip.Addr, c Claim) bool { return s.ofCluster(c) && !accepts(a, from.Overlays[a]) })
		for a, c := range from.Overlays {
			if accepts(a, c) {
				c.Addr6 = s.Networks[c.NetworkID].addr6(a)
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
