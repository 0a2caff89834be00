// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"cmp"
	"log/slog"
	"net/netip"
	"slices"
	"strconv"
	"time"
)

const (
	// maxSpare is how many addresses of ended containers a network keeps for their owners.
	maxSpare = 512
	// useKnownAfter is how long after a container's end its address may be in use without a record of that.
	useKnownAfter = time.Minute
)

// Owner is whom an address is kept for: a service, or else a container and the next one with its name.
type Owner struct {
	ServiceID   string `json:",omitempty"`
	Slot        Slot   `json:",omitempty"`
	ContainerID string `json:",omitempty"`
	Container   string `json:",omitempty"`
}

// Slot is what a task has in common with its successors, and with no other task of its service.
type Slot string

// SlotOf returns the Slot of a task. That of a global service has the number 0.
func SlotOf(number uint64, nodeID string) Slot {
	if number == 0 {
		return Slot(nodeID)
	}
	return Slot(strconv.FormatUint(number, 10))
}

// Claim keeps an address for an owner, because clients may have learned it: the virtual IP of a
// service, or the address of a container, also after its end. Nodes exchange it as JSON.
type Claim struct {
	NetworkID string
	Owner
	Addr6 netip.Addr `json:",omitzero"`  // the IPv6 address of the same container
	VIP   bool       `json:",omitempty"` // no container ever has it
	Ended bool       `json:",omitempty"` // its container has ended
	Since time.Time  `json:",omitzero"`  // when it was made, or its container ended
	Used  time.Time  `json:",omitzero"`  // when a client last connected to it after that end

	// These keep the address for a service that may return: see Claims.Follow.
	ServiceName string `json:",omitempty"`
	Orphaned    bool   `json:",omitempty"` // its owner was removed, or has left the network
	WasVIP      bool   `json:",omitempty"` // it was the virtual IP, and now counts as ended
}

// Claims are claims by their IPv4 address.
type Claims map[netip.Addr]Claim

// needed returns when clients last needed the address of an ended container, as far as is known, or
// the zero time if none did.
func (c Claim) needed(now time.Time) time.Time {
	switch {
	case !c.Used.IsZero():
		return c.Used.Add(useKnownAfter)
	case now.Sub(c.Since) < useKnownAfter:
		return c.Since
	}
	return time.Time{}
}

// Misleads reports whether clients may still use the address for another service than the given one.
func (c Claim) Misleads(serviceID string, now time.Time) bool {
	return c.ServiceID != "" && c.ServiceID != serviceID && !c.needed(now).IsZero()
}

// WarnReclaimed logs a warning if a claim ends whose address clients may still use for another service.
func (c Claim) WarnReclaimed(log *slog.Logger, addr netip.Addr, next Owner, now time.Time) {
	if c.Misleads(next.ServiceID, now) {
		log.Warn("subnet is too small: an address that clients may use for a service now leads elsewhere",
			"addr", addr, "network_id", c.NetworkID, "service_id", c.ServiceID)
	}
}

// LastOf returns the address that a slot has in a network, or had last. It is invalid if there is none.
// An owner without a slot stands for all slots of its service.
func (c Claims) LastOf(networkID string, o Owner) (last netip.Addr) {
	later := func(a, b netip.Addr) bool {
		if c[a].Ended != c[b].Ended {
			return c[b].Ended
		}
		return cmp.Or(c[a].Since.Compare(c[b].Since), a.Compare(b)) > 0
	}
	for a, claim := range c {
		if claim.NetworkID != networkID || claim.ServiceID != o.ServiceID || claim.VIP || claim.WasVIP {
			continue
		}
		if o.Slot != "" && claim.Slot != o.Slot {
			continue
		}
		if !last.IsValid() || later(a, last) {
			last = a
		}
	}
	return last
}

// Excess returns the spare addresses beyond a network's limit.
func (c Claims) Excess(networkID string, now time.Time) []netip.Addr {
	spare := c.Spare(networkID, now)
	return spare[:max(0, len(spare)-maxSpare)]
}

// AddVIP gives a service a virtual IP in a network: the highest address that is neither held nor claimed,
// or else a spare one. Containers have precedence, so it adds none if less than an eighth would be left.
func (c Claims) AddVIP(n Network, serviceID string, held func(netip.Addr) bool, now time.Time) {
	first, last := n.room()
	spare := slices.DeleteFunc(c.Spare(n.ID, now), func(a netip.Addr) bool { return held(a) || n.reserved(a) })
	free, reserve := len(spare), max(2, int(last-first)/8)
	var addr netip.Addr
	for i := last; i >= first && (free <= reserve || !addr.IsValid()); i-- {
		a := fromUint(i)
		if _, claimed := c[a]; !claimed && !held(a) && !n.reserved(a) {
			free++
			addr = cmp.Or(addr, a)
		}
	}
	if free <= reserve {
		return
	}
	if !addr.IsValid() {
		addr = spare[0]
	}
	c[addr] = Claim{NetworkID: n.ID, Owner: Owner{ServiceID: serviceID}, VIP: true}
}

// Service is what the claims of a service depend on. Nodes exchange it as JSON.
type Service struct {
	Name     string   `json:",omitempty"` // "" if the manager is too old to say
	Networks []string // IDs
	VIP      bool     `json:",omitempty"` // it has a virtual IP in each network
	Named    bool     `json:",omitempty"` // its name resolves to that
	Distinct bool     `json:",omitempty"` // no task can stand in for another
	BySlot   bool     `json:",omitempty"` // clients address its tasks one by one, even unhealthy ones
	// KeepsAddresses gives a task the addresses that its slot had last.
	KeepsAddresses bool `json:",omitempty"`
}

func (s Service) equal(o Service) bool {
	sameIdentity := s.Distinct == o.Distinct && s.BySlot == o.BySlot && s.KeepsAddresses == o.KeepsAddresses
	return s.Name == o.Name && s.VIP == o.VIP && s.Named == o.Named && sameIdentity && slices.Equal(s.Networks, o.Networks)
}

// Releases reports whether the service has no use for one of its claims. The zero value is a removed service.
func (s Service) Releases(c Claim) bool {
	return (c.VIP || c.Ended) && !slices.Contains(s.Networks, c.NetworkID) || c.VIP && !s.VIP
}

// ClusterClaims is what the cluster says about claims.
type ClusterClaims struct {
	Services map[string]Service // by ID; nil if the manager is too old to say
	Overlays Claims             // in overlay networks
}
