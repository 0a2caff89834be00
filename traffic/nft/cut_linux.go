// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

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

// Cut deletes the conntrack entries that the flows select. The next packet of such a
// connection meets the current rules.
func (r *Redirector) Cut(ctx context.Context, flows []redirect.Flow) error {
	if len(flows) == 0 {
		return nil
	}
	r.mu.Lock()
	subnets, routed6 := r.subnets, r.routed6
	r.mu.Unlock()
	h, err := netlink.NewHandle(unix.NETLINK_NETFILTER, unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("cut connections: open netlink: %w", err)
	}
	defer h.Close()
	if err := h.SetSocketTimeout(Timeout); err != nil {
		return fmt.Errorf("cut connections: %w", err)
	}
	addrs, err := h.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return fmt.Errorf("cut connections: list addresses of the host: %w", err)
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
	for _, f := range r.families {
		if f == ipv4 || routed6 { // for each family the kernel walks its whole table
			errs = append(errs, deleteEntries(ctx, h, f, filter))
		}
	}
	return errors.Join(errs...)
}

// deleteEntries deletes the conntrack entries of a family that the filter selects.
func deleteEntries(ctx context.Context, h *netlink.Handle, f family, filter flowFilter) (err error) {
	number := map[family]netlink.InetFamily{ipv4: unix.AF_INET, ipv6: unix.AF_INET6}[f]
	// A dump misses entries if the table changes meanwhile.
	for attempt := 0; ; attempt++ {
		_, err = h.ConntrackDeleteFilters(netlink.ConntrackTable, number, filter)
		if !errors.Is(err, netlink.ErrDumpInterrupted) || attempt == 4 || ctx.Err() != nil {
			break
		}
	}
	if errors.Is(err, netlink.ErrDumpInterrupted) {
		err = fmt.Errorf("%w: %w", context.DeadlineExceeded, err) // not a failure: the next call continues
	}
	if err != nil {
		return fmt.Errorf("cut connections: delete conntrack entries: %w", err)
	}
	return nil
}
