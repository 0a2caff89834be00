// SPDX-License-Identifier: BSD-2-Clause

// Package checksum computes the checksums of packets that satld builds itself.
package checksum

import (
	"encoding/binary"
	"net/netip"
	"slices"
)

// Internet returns the checksum of RFC 1071.
func Internet(data []byte) uint16 {
	sum := 0
	for i, b := range data {
		sum += int(b) << (8 * (1 - i%2))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum) //nolint:gosec // it was folded
}

// TCP returns the checksum of a segment over IPv4 or IPv6, whose pseudo-headers have the same sum.
func TCP(from, to netip.Addr, segment []byte) uint16 {
	const protocol = 6
	rest := binary.BigEndian.AppendUint16([]byte{0, protocol}, uint16(len(segment))) //nolint:gosec // it fits into a packet
	return Internet(slices.Concat(from.AsSlice(), to.AsSlice(), rest, segment))
}
