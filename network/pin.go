// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"errors"
	"net/netip"
	"time"

	"satld/internal/util/loop"
)

// pinEvery is less than the 5 s after which a jail verifies a new IPv6 neighbour (net.inet6.icmp6.nd6_delay).
const pinEvery = 4 * time.Second

// pinner is implemented by links on which the packet filter sees only the frames that are addressed to the host.
//
// Announcements are not enough there. A jail learns the real hardware address of an attracted address again when
// it asks for it, and when the jail with that address asks for any neighbour. Its redirected connections then reach that
// jail, which resets them. So the host answers all these questions before they are asked.
type pinner interface {
	// peers returns the hardware addresses of a network's addresses on other nodes.
	peers(networkID string) map[netip.Addr]string
	// pin creates or confirms entries in the neighbour caches of one container.
	pin(bridge string, to Attachment, entries []neighbour) error
}

// neighbour is an address with its hardware address, which is "" for that of the bridge.
type neighbour struct {
	addr netip.Addr
	mac  string
}

// startPinning has the entries pinned now, and again while any address is attracted; the caller holds the lock.
func (t *takeover) startPinning() {
	p := t.links.pinner()
	if p == nil || t.closed {
		return
	}
	if t.repin != nil {
		loop.Nudge(t.repin)
		return
	}
	t.repin = make(chan struct{}, 1)
	go t.keepPinned(p, t.repin)
}

func (t *takeover) keepPinned(p pinner, nudged <-chan struct{}) {
	for t.pinAll(p) {
		select {
		case <-nudged:
		case <-time.After(pinEvery):
		}
	}
}

// pinAll reports whether another round must follow. It locks for one container at a time, so that a withdrawal
// does not wait for the round, and no entry contradicts a later announcement.
func (t *takeover) pinAll(p pinner) bool {
	t.mu.Lock()
	if t.closed || len(t.attracted) == 0 {
		t.repin = nil
		t.mu.Unlock()
		return false
	}
	t.mu.Unlock()
	var err error
	s := t.file.get()
	for _, attachments := range s.Leases {
		for _, a := range attachments {
			n := s.Networks[a.NetworkID]
			t.mu.Lock()
			if entries := t.pinsOf(p, n.Network, a); len(entries) > 0 && !n.removing && !t.closed {
				err = errors.Join(err, p.pin(n.Bridge, a, entries))
			}
			t.mu.Unlock()
		}
	}
	t.warn(err)
	return true
}

// pinsOf returns the entries that a container needs: the attracted addresses or, if its own is one of them, all of its
// network. The caller holds the lock.
func (t *takeover) pinsOf(p pinner, n Network, to Attachment) (entries []neighbour) {
	if n.Isolated { // the entries would lead around the bridge's private ports
		return nil
	}
	add := func(a netip.Addr, mac string) {
		if n.has(a) && a != to.Addr.Addr() && a != to.Addr6.Addr() {
			entries = append(entries, neighbour{a, mac})
		}
	}
	if taken, ours := t.taken[to.Addr.Addr()]; taken || !ours {
		for _, a := range t.attracted {
			add(a, "")
		}
		return entries
	}
	all := p.peers(n.ID)
	for _, attachments := range t.file.get().Leases {
		for _, a := range attachments {
			all[a.Addr.Addr()], all[a.Addr6.Addr()] = a.MAC, a.MAC
		}
	}
	all[n.Gateway], all[n.Gateway6] = "", ""
	for a := range t.taken {
		all[a] = ""
	}
	for a, mac := range all {
		add(a, mac)
	}
	return entries
}
