// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"

	"satld/internal/host/sockets"
	"satld/traffic/redirect"
)

// conntrack holds the socket of Cut.
type conntrack struct {
	mu        sync.Mutex
	kernel    kernel
	datagrams bool // see scopesOf
}

func (c *conntrack) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kernel.close()
}

// Cut deletes the conntrack entries that the flows select. The next packet of such a
// connection meets the current rules. A TCP client that only waits is made to send one, and so gets a reset.
func (r *Redirector) Cut(ctx context.Context, flows []redirect.Flow) error {
	if len(flows) == 0 {
		return nil
	}
	r.mu.Lock()
	subnets, routed6 := r.subnets(), r.routed6
	r.mu.Unlock()
	// For each family the kernel walks its whole table.
	families := slices.DeleteFunc(slices.Clone(r.families), func(f family) bool { return f == ipv6 && !routed6 })
	return sockets.SpareHandshakes(ctx, func(spare bool) (bool, error) {
		notices, spared, err := r.conntrack.cut(ctx, flows, subnets, families, spare)
		if err := sockets.Send(notices); err != nil {
			r.log.Warn("cannot tell all clients that their connections are cut", "err", err)
		}
		if err != nil {
			return false, fmt.Errorf("cut connections: %w", err)
		}
		return spared, nil
	})
}

// cut makes one pass. For spare and spared, see sockets.SpareHandshakes.
func (c *conntrack) cut(ctx context.Context, flows []redirect.Flow, subnets []redirect.Subnet, families []family, spare bool) (notices []sockets.Segment, spared bool, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	addrs, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, false, fmt.Errorf("list addresses of the host: %w", err)
	}
	local := make(map[netip.Addr]bool)
	for _, a := range addrs {
		if ip, ok := netip.AddrFromSlice(a.IP); ok {
			local[ip.Unmap()] = true
		}
	}
	host := redirect.HostView{Local: func(a netip.Addr) bool { return a.IsLoopback() || local[a] }, Subnets: subnets}
	datagrams := c.datagrams
	if slices.ContainsFunc(flows, func(f redirect.Flow) bool { return f.Virtual != nil }) {
		c.datagrams = false
	}
	set := redirect.NewFlowSet(flows)
	selects := func(conn redirect.Connection, state uint8) bool {
		c.datagrams = c.datagrams || conn.Proto == "udp" && conn.Dialled != conn.Answers
		selected := func() bool { return set.Selects(conn, host) }
		if spare && sockets.SparesHandshake(&conn.HalfOpen, selected) {
			spared = true
		}
		// An entry in TIME_WAIT captures no new connection. A flow still learns from it which addresses are in use.
		return selected() && state != timeWait
	}
	var errs []error
	for _, f := range families {
		for _, in := range fewestWalks(scopesOf(flows, f, datagrams)) {
			more, err := c.deleteAll(ctx, f, in, selects)
			notices, errs = append(notices, more...), append(errs, err)
		}
	}
	return notices, spared, errors.Join(errs...)
}

// deleteAll repeats deleteEntries until its dump is complete.
func (c *conntrack) deleteAll(ctx context.Context, f family, in scope, selects func(redirect.Connection, uint8) bool) (notices []sockets.Segment, err error) {
	for attempt := 0; ; attempt++ {
		var more []sockets.Segment
		more, err = c.kernel.deleteEntries(f, in, selects)
		notices = append(notices, more...)
		if !errors.Is(err, netlink.ErrDumpInterrupted) || attempt == 4 || ctx.Err() != nil {
			break
		}
	}
	if errors.Is(err, netlink.ErrDumpInterrupted) {
		err = fmt.Errorf("%w: %w", context.DeadlineExceeded, err) // not a failure: the next call continues
	}
	if err != nil {
		return notices, fmt.Errorf("delete conntrack entries: %w", err)
	}
	return notices, nil
}

// subnets returns those of the last Apply; the caller holds the lock.
func (r *Redirector) subnets() []redirect.Subnet {
	if r.written == nil {
		return nil
	}
	return r.written.Subnets
}
