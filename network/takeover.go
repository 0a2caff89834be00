// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// announceEvery is the time between announcements of an address for which a container or a
	// tunnel may answer too.
	announceEvery = time.Second
	// announcements is how often other addresses are announced after a change.
	announcements = 3
)

// takeover makes the containers of a network send their packets for certain addresses to this
// host, whose packet filter redirects them.
type takeover struct {
	links      links
	file       *stateFile
	log        *slog.Logger
	containers *containers
	vacating   sync.WaitGroup
	announcer  func() announcer

	mu        sync.Mutex
	started   bool                    // Take was called
	taken     map[netip.Addr]bool     // of the last Take: true if taken, false if attracted
	attracted []netip.Addr            // of the last Take
	repin     chan struct{}           // wakes keepPinned; nil unless that runs
	answered  map[string][]netip.Addr // what each network's bridge is known to answer for
	announced map[netip.Addr]int      // announcements that are left
	timer     *time.Timer
	closed    bool
}

func newTakeover(c *containers, log *slog.Logger) *takeover {
	return &takeover{links: c.links, file: c.file, containers: c, log: log,
		announcer: newAnnouncer, answered: make(map[string][]netip.Addr), announced: make(map[netip.Addr]int)}
}

// Take makes this host answer ARP requests and neighbour solicitations for exactly the taken
// addresses. It also announces them, and the attracted ones, to the containers that know another
// hardware address. A container still has an attracted address, so the host can forward to it.
func (t *takeover) Take(ctx context.Context, taken, attracted []netip.Addr) error {
	now := make(map[netip.Addr]bool, len(taken)+len(attracted))
	for _, a := range attracted {
		now[a] = false
	}
	for _, a := range taken {
		now[a] = true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.taken
	t.taken, t.attracted, t.started = now, slices.Clone(attracted), true
	err := t.answer(ctx)
	for _, all := range []map[netip.Addr]bool{before, now} {
		for a := range all {
			was, had := before[a]
			if is, has := now[a]; was != is || had != has {
				t.announced[a] = announcements
			}
		}
	}
	for _, a := range taken {
		if a.Is4() && !before[a] {
			t.evict(ctx, a)
		}
	}
	if !maps.Equal(before, now) {
		var failure error
		send := t.announcer()
		for _, a := range t.due(func(left int) bool { return left == announcements }) {
			failure = errors.Join(failure, t.announce(send, a))
		}
		t.warn(failure)
	}
	if slices.ContainsFunc(attracted, func(a netip.Addr) bool { taken, had := before[a]; return taken || !had }) {
		t.startPinning()
	}
	return err
}

// evict keeps an ended container from answering for its address, in the background: that writes to the disk.
func (t *takeover) evict(ctx context.Context, addr netip.Addr) {
	if _, _, held := t.file.get().holder(addr); !held {
		return
	}
	t.vacating.Go(func() {
		if err := t.containers.vacate(ctx, addr, true); err != nil && ctx.Err() == nil {
			t.log.Warn("cannot disconnect an ended container", "addr", addr, "err", err)
		}
	})
}

// answer updates the bridges whose addresses have changed; the caller holds the lock.
func (t *takeover) answer(ctx context.Context) error {
	var errs []error
	networks := t.file.get().Networks
	maps.DeleteFunc(t.answered, func(id string, _ []netip.Addr) bool { return networks[id].ID == "" })
	for id, n := range networks {
		var want []netip.Addr
		for a, taken := range t.taken {
			if taken && n.has(a) {
				want = append(want, a)
			}
		}
		slices.SortFunc(want, netip.Addr.Compare)
		if has, known := t.answered[id]; n.OnLAN() || n.removing || known && slices.Equal(has, want) {
			continue
		}
		delete(t.answered, id)
		if err := t.links.answer(ctx, n.Network, want); err != nil {
			errs = append(errs, fmt.Errorf("answer for the virtual addresses of network %s: %w", n.Name, err))
		} else {
			t.answered[id] = want
		}
	}
	return errors.Join(errs...)
}

// has reports whether the host may speak for an address in the network. On a LAN it never does.
func (n Network) has(a netip.Addr) bool {
	return !n.OnLAN() && (n.Subnet.Contains(a) || n.Subnet6.Contains(a))
}

// repair restores the answers that another program has removed, or that went with a bridge.
func (t *takeover) repair(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.started {
		return nil // those of the last daemon are still valid
	}
	maps.DeleteFunc(t.answered, func(_ string, has []netip.Addr) bool { return len(has) > 0 })
	return t.answer(ctx)
}

// due returns the addresses to announce now, selected by how many announcements they have left, and
// schedules the next round; the caller holds the lock.
func (t *takeover) due(selected func(left int) bool) (addrs []netip.Addr) {
	s := t.file.get()
	leased := sync.OnceValue(s.taken)
	for addr, c := range s.Claims {
		for _, a := range []netip.Addr{addr, c.Addr6} {
			if _, ours := t.taken[a]; ours && !c.VIP && !s.ended(c, leased()[addr]) {
				t.announced[a] = max(t.announced[a], 1)
			}
		}
	}
	if len(t.announced) > 0 && t.timer == nil && !t.closed {
		t.timer = time.AfterFunc(announceEvery, t.announceAgain)
	}
	for a, left := range t.announced {
		if !selected(left) {
			continue
		}
		if t.announced[a] = left - 1; left == 1 {
			delete(t.announced, a)
		}
		addrs = append(addrs, a)
	}
	return addrs
}

// announce says who has an address now; the caller holds the lock.
func (t *takeover) announce(send announcer, a netip.Addr) (err error) {
	s := t.file.get()
	for _, n := range s.Networks {
		if !n.has(a) || n.removing {
			continue
		}
		if _, ours := t.taken[a]; ours {
			err = errors.Join(err, send(n.Bridge, a, ""))
		} else if mac := s.macAt(n.Network, a); mac != "" {
			err = errors.Join(err, send(n.Bridge, a, mac))
		}
	}
	return err
}

func (t *takeover) warn(err error) {
	if err != nil {
		t.log.Warn("cannot announce virtual addresses", "err", err)
	}
}

// macAt returns the hardware address of the container that has or gets an address, or "".
func (s *state) macAt(n Network, addr netip.Addr) string {
	if _, a, held := s.holder(addr); held {
		return a.MAC
	}
	if addr.Is6() && n.VNI != 0 {
		addr = OverlayAddr4(n.Subnet, n.Subnet6, addr)
	}
	if !addr.Is4() {
		return ""
	}
	return macOf(addr)
}

// announceAgain locks for one address at a time: each frame goes to all containers of its network, and a
// withdrawal must not wait for a whole round.
func (t *takeover) announceAgain() {
	t.mu.Lock()
	t.timer = nil
	addrs := t.due(func(int) bool { return true })
	t.mu.Unlock()
	var err error
	send := t.announcer()
	for _, a := range addrs {
		t.mu.Lock()
		if !t.closed {
			err = errors.Join(err, t.announce(send, a))
		}
		t.mu.Unlock()
	}
	t.warn(err)
}

// stop ends the work in the background.
func (t *takeover) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	t.vacating.Wait()
}
