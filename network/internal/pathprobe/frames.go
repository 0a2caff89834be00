// SPDX-License-Identifier: BSD-2-Clause

package pathprobe

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"satld/internal/model/datapath"
	"satld/internal/util/checksum"
)

const (
	echoID      = 0x5a71 // identifies our echo requests; their sequence number is the Form
	discardPort = 9      // both ports of a SYN

	syn, ack = 0x02, 0x10 // flags of TCP

	ipAt        = 14 // offsets in a frame
	transportAt = ipAt + 20
	answerSize  = transportAt + 8 // as much of an answer as is read
)

// frame returns the Ethernet frame of a probe. It may be fragmented on its way, like any datagram.
func (t Tunnel) frame(p datapath.Probe) []byte {
	protocol, body := byte(unix.IPPROTO_ICMP), []byte{8, 0, 0, 0, echoID >> 8, echoID & 0xff, 0, byte(p.Form)} //nolint:gosec // there are three forms
	switch p.Form {
	case datapath.LargeEcho:
		body = append(body, make([]byte, t.MTU-20-len(body))...)
		fallthrough
	case datapath.SmallEcho:
		binary.BigEndian.PutUint16(body[2:], checksum.Internet(body))
	case datapath.SYN:
		protocol, body = unix.IPPROTO_TCP, []byte{1: discardPort, 3: discardPort, 12: 5 << 4, 13: syn, 14: 1, 19: 0}
		binary.BigEndian.PutUint16(body[16:], checksum.TCP(t.Addr, p.Addr, body))
	}
	ip := slices.Concat([]byte{0: 0x45, 8: 64, 9: protocol, 11: 0}, t.Addr.AsSlice(), p.Addr.AsSlice())
	binary.BigEndian.PutUint16(ip[2:], uint16(len(ip)+len(body))) //nolint:gosec // an MTU fits
	binary.BigEndian.PutUint16(ip[10:], checksum.Internet(ip))
	return slices.Concat(t.MAC(p.Addr), t.MAC(t.Addr), []byte{8, 0}, ip, body)
}

// answers is the filter for the answers to probes, or their first fragments. The kernel drops all other frames.
var answers = []bpf.Instruction{
	bpf.LoadAbsolute{Off: ipAt - 2, Size: 2},
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 0x0800, SkipTrue: 14},
	bpf.LoadAbsolute{Off: ipAt + 6, Size: 2},
	bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: 0x1fff, SkipTrue: 12}, // a later fragment
	bpf.LoadAbsolute{Off: ipAt + 9, Size: 1},
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_TCP, SkipTrue: 4},
	bpf.LoadAbsolute{Off: transportAt, Size: 4},
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: discardPort<<16 | discardPort, SkipTrue: 8},
	bpf.LoadAbsolute{Off: transportAt + 13, Size: 1},
	bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: ack, SkipTrue: 5, SkipFalse: 6}, // without it, this is the other node's probe
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_ICMP, SkipTrue: 5},
	bpf.LoadAbsolute{Off: transportAt, Size: 1},
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 0, SkipTrue: 3}, // no echo reply
	bpf.LoadAbsolute{Off: transportAt + 4, Size: 2},
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: echoID, SkipTrue: 1},
	bpf.RetConstant{Val: answerSize},
	bpf.RetConstant{Val: 0},
}

// answered returns the address and form of the probe that a frame answers, which has passed the filter.
func answered(frame []byte) (netip.Addr, datapath.Form) {
	if len(frame) < answerSize {
		return netip.Addr{}, 0
	}
	from := netip.AddrFrom4([4]byte(frame[ipAt+12:]))
	if frame[ipAt+9] == unix.IPPROTO_TCP {
		return from, datapath.SYN
	}
	return from, datapath.Form(frame[transportAt+7])
}
