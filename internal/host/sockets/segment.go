// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"satld/internal/util/checksum"
)

// Segment is a TCP segment without data, which this host sends in the name of a server that is gone.
type Segment struct {
	from, to netip.AddrPort
	seq      uint32
	flags    uint8
}

// Challenge returns a segment that a client answers with an acknowledgement, whatever its sequence numbers are
// (RFC 5961, section 4). It is a SYN-ACK, because conntrack makes no entry for that, and lets it pass in an open connection.
func Challenge(server, client netip.AddrPort) Segment {
	const synAck = 0x12
	return Segment{from: server, to: client, flags: synAck}
}

// Reset returns the segment that ends a connection whose client expects the sequence number seq.
func Reset(server, client netip.AddrPort, seq uint32) Segment {
	const rst = 0x04
	return Segment{from: server, to: client, seq: seq, flags: rst}
}

// Send sends as many of the segments as it can, and returns the last error.
func Send(segments []Segment) (last error) {
	bySource := make(map[netip.Addr][]Segment)
	for _, s := range segments {
		bySource[s.from.Addr()] = append(bySource[s.from.Addr()], s)
	}
	for source, own := range bySource {
		if err := sendFrom(source, own); err != nil {
			last = fmt.Errorf("send TCP segments from %s: %w", source, err)
		}
	}
	return last
}

func sendFrom(source netip.Addr, segments []Segment) (last error) {
	family, level, option := unix.AF_INET, unix.IPPROTO_IP, bindAny4
	if source.Is6() {
		family, level, option = unix.AF_INET6, unix.IPPROTO_IPV6, bindAny6
	}
	fd, err := unix.Socket(family, rawSocket, unix.IPPROTO_TCP)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer unix.Close(fd)
	if err := unix.SetsockoptInt(fd, level, option, 1); err != nil {
		return os.NewSyscallError("setsockopt", err)
	}
	if err := unix.Bind(fd, sockaddr(source)); err != nil {
		return os.NewSyscallError("bind", err)
	}
	for _, s := range segments {
		if err := unix.Sendto(fd, s.header(), unix.MSG_DONTWAIT, sockaddr(s.to.Addr())); err != nil {
			last = os.NewSyscallError("sendto", err)
		}
	}
	return last
}

func sockaddr(a netip.Addr) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4()}
	}
	return &unix.SockaddrInet6{Addr: a.As16()}
}

// header encodes the segment (RFC 9293, section 3.1).
func (s Segment) header() []byte {
	const size = 20
	h := make([]byte, size)
	binary.BigEndian.PutUint16(h, s.from.Port())
	binary.BigEndian.PutUint16(h[2:], s.to.Port())
	binary.BigEndian.PutUint32(h[4:], s.seq)
	h[12], h[13] = size/4<<4, s.flags
	binary.BigEndian.PutUint16(h[16:], checksum.TCP(s.from.Addr(), s.to.Addr(), h))
	return h
}
