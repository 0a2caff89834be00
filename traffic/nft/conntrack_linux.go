// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"satld/internal/host/sockets"
	"satld/traffic/redirect"
)

// States of TCP connections (linux/netfilter/nf_conntrack_tcp.h).
const (
	synSent     = 1 // TCP_CONNTRACK_SYN_SENT
	established = 3 // TCP_CONNTRACK_ESTABLISHED
	timeWait    = 7 // TCP_CONNTRACK_TIME_WAIT
	closed      = 8 // TCP_CONNTRACK_CLOSE, after a reset
)

// sentFIN is IP_CT_TCP_FLAG_CLOSE_INIT. It lets a SYN from the same port begin a new connection, which meets the
// current rules. Without it, the SYN goes where the reset connection went, for up to 10 s.
const sentFIN = 4

var protocols = map[uint8]string{unix.IPPROTO_TCP: "tcp", unix.IPPROTO_UDP: "udp", unix.IPPROTO_SCTP: "sctp"}

// eachEntry calls visit for the conntrack entries of a family. It may read all that the host has, so it decodes
// them in place: package netlink takes longer for that than the kernel takes to send them.
//
// If the table has changed so that the dump may have missed entries, the error is nl.ErrDumpInterrupted.
func (k *kernel) eachEntry(f family, in scope, visit func(entry attributeList, c redirect.Connection, state uint8)) error {
	if err := k.open(); err != nil {
		return err
	}
	err := in.restrict(k.conntrackRequest(f, nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP)).ExecuteIter(unix.NETLINK_NETFILTER, 0, func(message []byte) bool {
		entry := attributeList(message[nl.SizeofNfgenmsg:])
		if c, state, ok := entry.connection(f); ok {
			visit(entry, c, state)
		}
		return true
	})
	if err != nil && !errors.Is(err, nl.ErrDumpInterrupted) {
		k.close() // the dump may be unfinished
	}
	return err
}

// deleteEntries deletes those entries of eachEntry that are selected. It returns the segments that make the clients
// of established connections notice.
func (k *kernel) deleteEntries(f family, in scope, selects func(c redirect.Connection, state uint8) bool) (notices []sockets.Segment, _ error) {
	var selected []attributeList
	dumpErr := k.eachEntry(f, in, func(entry attributeList, c redirect.Connection, state uint8) {
		if !selects(c, state) {
			return
		}
		if selected = append(selected, bytes.Clone(entry)); state == established {
			notices = append(notices, sockets.Challenge(c.Dialled, entry.client(f)))
		}
	})
	if dumpErr != nil && !errors.Is(dumpErr, nl.ErrDumpInterrupted) {
		return nil, dumpErr
	}
	var failure error
	for _, entry := range selected {
		req := k.conntrackRequest(f, nl.IPCTNL_MSG_CT_DELETE, unix.NLM_F_ACK)
		// A later connection from the same port often gets the entry's memory, and so its ID. But it leads
		// to another endpoint, so the reply's direction tells them apart.
		req.AddData(nl.NewRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_REPLY, entry.get(nl.CTA_TUPLE_REPLY)))
		for _, kind := range []uint16{nl.CTA_ZONE, nl.CTA_ID} {
			if value := entry.get(kind); value != nil {
				req.AddData(nl.NewRtAttr(int(kind), value))
			}
		}
		if _, err := req.Execute(unix.NETLINK_NETFILTER, 0); err != nil && !errors.Is(err, unix.ENOENT) {
			failure = err
		}
	}
	return notices, cmp.Or(failure, dumpErr)
}

func (k *kernel) conntrackRequest(f family, kind, flags int) *nl.NetlinkRequest {
	req := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|kind, flags)
	req.AddData(&nl.Nfgenmsg{NfgenFamily: f.number(), Version: nl.NFNETLINK_V0})
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_NETFILTER: k.socket}
	return req
}

// attributeList is a list of netlink attributes, as the kernel encodes it.
type attributeList []byte

// get returns the value of an attribute, or nil.
func (a attributeList) get(kind uint16) attributeList {
	for len(a) >= unix.SizeofNlAttr {
		size := int(binary.NativeEndian.Uint16(a))
		if size < unix.SizeofNlAttr || size > len(a) {
			break
		}
		if binary.NativeEndian.Uint16(a[2:])&nl.NLA_TYPE_MASK == kind {
			return a[unix.SizeofNlAttr:size]
		}
		a = a[min((size+unix.NLA_ALIGNTO-1)&^(unix.NLA_ALIGNTO-1), len(a)):]
	}
	return nil
}

// first returns the first byte of a value, or 0.
func (a attributeList) first() uint8 {
	if len(a) == 0 {
		return 0
	}
	return a[0]
}

// connection decodes a conntrack entry. state is that of TCP, or 0. ok is false for other protocols than ours.
func (a attributeList) connection(f family) (c redirect.Connection, state uint8, ok bool) {
	source, destination := uint16(nl.CTA_IP_V4_SRC), uint16(nl.CTA_IP_V4_DST)
	if f == ipv6 {
		source, destination = nl.CTA_IP_V6_SRC, nl.CTA_IP_V6_DST
	}
	original := a.get(nl.CTA_TUPLE_ORIG)
	c.Proto = protocols[original.get(nl.CTA_TUPLE_PROTO).get(nl.CTA_PROTO_NUM).first()]
	c.Dialled = original.end(destination, nl.CTA_PROTO_DST_PORT)
	c.Answers = a.get(nl.CTA_TUPLE_REPLY).end(source, nl.CTA_PROTO_SRC_PORT)
	tcp := a.get(nl.CTA_PROTOINFO).get(nl.CTA_PROTOINFO_TCP)
	state = tcp.get(nl.CTA_PROTOINFO_TCP_STATE).first()
	flags := tcp.get(nl.CTA_PROTOINFO_TCP_FLAGS_ORIGINAL).first() | tcp.get(nl.CTA_PROTOINFO_TCP_FLAGS_REPLY).first()
	c.HalfOpen, c.Aborted = state == synSent, state == closed && flags&sentFIN == 0
	return c, state, c.Proto != "" && c.Dialled.IsValid() && c.Answers.IsValid()
}

// client returns where the connection of a conntrack entry comes from.
func (a attributeList) client(f family) netip.AddrPort {
	if f == ipv6 {
		return a.get(nl.CTA_TUPLE_ORIG).end(nl.CTA_IP_V6_SRC, nl.CTA_PROTO_SRC_PORT)
	}
	return a.get(nl.CTA_TUPLE_ORIG).end(nl.CTA_IP_V4_SRC, nl.CTA_PROTO_SRC_PORT)
}

// end returns an address and a port of a tuple. It is invalid if the tuple lacks one of them.
func (a attributeList) end(addrKind, portKind uint16) netip.AddrPort {
	addr, _ := netip.AddrFromSlice(a.get(nl.CTA_TUPLE_IP).get(addrKind))
	port := a.get(nl.CTA_TUPLE_PROTO).get(portKind)
	if len(port) != 2 {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(addr.Unmap(), binary.BigEndian.Uint16(port))
}
