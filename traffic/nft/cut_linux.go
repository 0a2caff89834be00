// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"satld/traffic/redirect"
)

// States of TCP connections (linux/netfilter/nf_conntrack_tcp.h).
const (
	synSent  = 1 // TCP_CONNTRACK_SYN_SENT
	timeWait = 7 // TCP_CONNTRACK_TIME_WAIT
)

// Requests to conntrack.
const (
	getEntries  = unix.NFNL_SUBSYS_CTNETLINK<<8 | nl.IPCTNL_MSG_CT_GET
	deleteEntry = unix.NFNL_SUBSYS_CTNETLINK<<8 | nl.IPCTNL_MSG_CT_DELETE
)

var protocols = map[uint32]string{unix.IPPROTO_TCP: "tcp", unix.IPPROTO_UDP: "udp", unix.IPPROTO_SCTP: "sctp"}

// flowFilter matches the conntrack entries that any of the flows selects.
type flowFilter struct {
	flows []redirect.Flow
	host  redirect.HostView
}

// tupleEnd returns the source or the destination of a conntrack tuple, by the types of its attributes.
func tupleEnd(tuple attributes, addr4, addr6, port uint16) netip.AddrPort {
	ip := tuple.get(nl.CTA_TUPLE_IP)
	addr, ok := netip.AddrFromSlice(ip.get(addr4))
	if !ok {
		addr, _ = netip.AddrFromSlice(ip.get(addr6))
	}
	return netip.AddrPortFrom(addr.Unmap(), uint16(tuple.get(nl.CTA_TUPLE_PROTO).get(port).number())) //nolint:gosec // it has two bytes
}

// selects reports whether an entry should be deleted.
func (f flowFilter) selects(entry message) bool {
	original := entry.get(nl.CTA_TUPLE_ORIG)
	state := entry.get(nl.CTA_PROTOINFO).get(nl.CTA_PROTOINFO_TCP).get(nl.CTA_PROTOINFO_TCP_STATE).number()
	conn := redirect.Connection{
		Proto:    protocols[original.get(nl.CTA_TUPLE_PROTO).get(nl.CTA_PROTO_NUM).number()],
		Dialled:  tupleEnd(original, nl.CTA_IP_V4_DST, nl.CTA_IP_V6_DST, nl.CTA_PROTO_DST_PORT),
		Answers:  tupleEnd(entry.get(nl.CTA_TUPLE_REPLY), nl.CTA_IP_V4_SRC, nl.CTA_IP_V6_SRC, nl.CTA_PROTO_SRC_PORT),
		HalfOpen: state == synSent,
	}
	if conn.Proto == "" || !conn.Dialled.IsValid() || !conn.Answers.IsValid() {
		return false
	}
	// After a connection is closed, a new one from the same port meets the
	// current rules. Deleting the entry could end that new connection: the
	// kernel often gives it the memory of the old entry, and so its ID.
	closed := state == timeWait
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
	subnets := r.subnets
	r.mu.Unlock()
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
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
	s, err := r.open(Timeout)
	if err != nil {
		return fmt.Errorf("cut connections: %w", err)
	}
	defer s.Close()
	// Each dump walks the kernel's whole hash table, so there is one for both families.
	families := uint8(unix.NFPROTO_UNSPEC)
	if len(r.families) == 1 {
		families = familyNumbers[r.families[0]]
	}
	// A dump misses entries if the table changes meanwhile.
	for attempt := 0; ; attempt++ {
		err = s.deleteEntries(families, filter)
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

// deleteEntries deletes the conntrack entries that the filter selects.
func (s *socket) deleteEntries(families uint8, filter flowFilter) error {
	entries, err := s.ask(getEntries, unix.NLM_F_DUMP, message{family: families})
	var failed error // the last failure; the other entries are deleted all the same
	for _, entry := range entries {
		if !filter.selects(entry) {
			continue
		}
		if _, err := s.ask(deleteEntry, unix.NLM_F_ACK, entry); err != nil && !errors.Is(err, unix.ENOENT) {
			failed = err
		}
	}
	return errors.Join(err, failed)
}
