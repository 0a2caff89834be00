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
	"golang.org/x/sys/unix"

	"satld/traffic/redirect"
)

// States of TCP connections (linux/netfilter/nf_conntrack_tcp.h).
const (
	synSent  = 1 // TCP_CONNTRACK_SYN_SENT
	timeWait = 7 // TCP_CONNTRACK_TIME_WAIT
)

var protocols = map[uint8]string{unix.IPPROTO_TCP: "tcp", unix.IPPROTO_UDP: "udp", unix.IPPROTO_SCTP: "sctp"}

// flowFilter matches the conntrack entries that any of the flows selects.
type flowFilter struct {
	flows []redirect.Flow
	host  redirect.HostView
}

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (f flowFilter) MatchConntrackFlow(c *netlink.ConntrackFlow) bool {
	dialled, ok1 := netip.AddrFromSlice(c.Forward.DstIP)
	answers, ok2 := netip.AddrFromSlice(c.Reverse.SrcIP)
	proto, ok3 := protocols[c.Forward.Protocol]
	if !ok1 || !ok2 || !ok3 {
		return false
	}
	conn := redirect.Connection{
		Proto:   proto,
		Dialled: netip.AddrPortFrom(dialled.Unmap(), c.Forward.DstPort),
		Answers: netip.AddrPortFrom(answers.Unmap(), c.Reverse.SrcPort),
	}
	closed := false
	if tcp, ok := c.ProtoInfo.(*netlink.ProtoInfoTCP); ok {
		if tcp.State == timeWait {
			// The connection is closed, and a new one from the same port meets the
			// current rules. Deleting the entry could end that new connection: the
			// kernel often gives it the memory of the old entry, and so its ID.
			closed = true
		}
		conn.HalfOpen = tcp.State == synSent
	}
	// A flow also learns from closed connections which addresses are in use.
	return slices.ContainsFunc(f.flows, func(flow redirect.Flow) bool { return flow.Selects(conn, f.host) }) && !closed
}

// conntrack holds the sockets of Cut. They stay open for the same reason as that of kernel.
type conntrack struct {
	mu     sync.Mutex
	handle *netlink.Handle // nil before the first use, and after a failure
}

// use calls f with the sockets, which no other call has meanwhile.
func (c *conntrack) use(f func(*netlink.Handle) error) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.handle == nil {
		if c.handle, err = netlink.NewHandle(unix.NETLINK_NETFILTER, unix.NETLINK_ROUTE); err != nil {
			return fmt.Errorf("open netlink: %w", err)
		}
	}
	if err = c.handle.SetSocketTimeout(Timeout); err == nil {
		err = f(c.handle)
	}
	if err != nil { // a dump may be unfinished
		c.handle.Close()
		c.handle = nil
	}
	return err
}

func (c *conntrack) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.handle != nil {
		c.handle.Close()
		c.handle = nil
	}
}

// Cut deletes the conntrack entries that the flows select. The next packet of such a
// connection meets the current rules.
func (r *Redirector) Cut(ctx context.Context, flows []redirect.Flow) error {
	if len(flows) == 0 {
		return nil
	}
	r.mu.Lock()
	subnets, routed6 := r.subnets(), r.routed6
	r.mu.Unlock()
	// For each family the kernel walks its whole table.
	families := slices.DeleteFunc(slices.Clone(r.families), func(f family) bool { return f == ipv6 && !routed6 })
	if err := r.conntrack.use(func(h *netlink.Handle) error { return cut(ctx, h, flows, subnets, families) }); err != nil {
		return fmt.Errorf("cut connections: %w", err)
	}
	return nil
}

func cut(ctx context.Context, h *netlink.Handle, flows []redirect.Flow, subnets []redirect.Subnet, families []family) error {
	addrs, err := h.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return fmt.Errorf("list addresses of the host: %w", err)
	}
	local := make(map[netip.Addr]bool)
	for _, a := range addrs {
		if ip, ok := netip.AddrFromSlice(a.IP); ok {
			local[ip.Unmap()] = true
		}
	}
	filter := flowFilter{flows: flows, host: redirect.HostView{
		Local:   func(a netip.Addr) bool { return a.IsLoopback() || local[a] },
		Subnets: subnets,
	}}
	var errs []error
	for _, f := range families {
		errs = append(errs, deleteEntries(ctx, h, f, filter))
	}
	return errors.Join(errs...)
}

// deleteEntries deletes the conntrack entries of a family that the filter selects.
func deleteEntries(ctx context.Context, h *netlink.Handle, f family, filter flowFilter) (err error) {
	// A dump misses entries if the table changes meanwhile.
	for attempt := 0; ; attempt++ {
		_, err = h.ConntrackDeleteFilters(netlink.ConntrackTable, netlink.InetFamily(f.number()), filter)
		if !errors.Is(err, netlink.ErrDumpInterrupted) || attempt == 4 || ctx.Err() != nil {
			break
		}
	}
	if errors.Is(err, netlink.ErrDumpInterrupted) {
		err = fmt.Errorf("%w: %w", context.DeadlineExceeded, err) // not a failure: the next call continues
	}
	if err != nil {
		return fmt.Errorf("delete conntrack entries: %w", err)
	}
	return nil
}
