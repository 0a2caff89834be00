// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"satld/traffic/redirect"
)

// The layout of struct pf_state_export in FreeBSD 14 (net/pfvar.h). Each state begins with its version.
const (
	exportVersion = 20230404
	exportSize    = 384

	atID          = 8
	atWireKey     = 48
	atStackKey    = 84
	atSource      = 120
	atDestination = 152
	atCreator     = 256
	atFamily      = 264
	atProtocol    = 265
	atDirection   = 266

	keyPorts     = 32 // after two addresses
	peerSequence = 8
	peerState    = 24
)

// Values of these fields.
const (
	familyIPv4  = 2
	directionIn = 1

	tcpClosed   = 0 // netinet/tcp_fsm.h
	tcpClosing  = 7
	tcpFinWait2 = 9
	tcpTimeWait = 10
)

// protocols are those whose states have ports, by their names in pfctl's output.
var protocols = map[byte]string{1: "icmp", 6: "tcp", 17: "udp", 58: "ipv6-icmp", 132: "sctp"}

// listStates asks the kernel, which saves a process. It falls back to pfctl(8), which works in every release.
func (r *Redirector) listStates(ctx context.Context) ([]pfState, error) {
	if r.cfg.Run == nil {
		states, err := kernelStates()
		if err == nil {
			return states, nil
		}
		r.log.Debug("cannot list pf states through /dev/pf, using pfctl", "err", err)
	}
	out, err := r.pfctl(ctx, call{args: []string{"-ss", "-vv"}})
	return parseStates(out), err
}

func kernelStates() ([]pfState, error) {
	raw, err := exportStates()
	if err != nil {
		return nil, err
	}
	return decodeStates(raw)
}

// decodeStates is parseStates for the kernel's own list.
func decodeStates(raw []byte) (all []pfState, _ error) {
	for one := range slices.Chunk(raw, exportSize) {
		if len(one) != exportSize || binary.NativeEndian.Uint64(one) != exportVersion {
			return nil, errors.New("this kernel's states have an unknown format")
		}
		if s := exportedState(one).decode(); s.Proto != "" {
			all = append(all, s)
		}
	}
	return all, nil
}

// exportedState is a struct pf_state_export.
type exportedState []byte

func (e exportedState) decode() pfState {
	s := pfState{Connection: redirect.Connection{Proto: protocols[e[atProtocol]]}, in: e[atDirection] == directionIn}
	s.id, s.creator = fmt.Sprintf("%016x", binary.NativeEndian.Uint64(e[atID:])), fmt.Sprintf("%08x", binary.BigEndian.Uint32(e[atCreator:]))
	if !s.in {
		s.client, s.via, s.Answers = e.end(atStackKey, 1), e.end(atWireKey, 1), e.end(atWireKey, 0)
		return s
	}
	s.client, s.Dialled, s.Answers = e.end(atStackKey, 0), e.end(atWireKey, 1), e.end(atStackKey, 1)
	if s.Proto == "tcp" {
		s.HalfOpen = e[atDestination+peerState] == tcpClosed
		s.Closed = slices.Contains([]byte{tcpClosing, tcpFinWait2, tcpTimeWait}, e[atSource+peerState])
		s.next, s.open = binary.BigEndian.Uint32(e[atDestination+peerSequence:]), !s.HalfOpen && !s.Closed
	}
	return s
}

// end returns one of the two addresses of a key.
func (e exportedState) end(key, i int) netip.AddrPort {
	raw := e[key+16*i:]
	addr := netip.AddrFrom16([16]byte(raw))
	if e[atFamily] == familyIPv4 {
		addr = netip.AddrFrom4([4]byte(raw))
	}
	return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(e[key+keyPorts+2*i:]))
}
