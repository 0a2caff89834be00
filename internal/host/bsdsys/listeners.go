// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import "net/netip"

// JailListener is a socket of a jail that shares the host's network stack.
type JailListener struct {
	Jail  Jail
	Proto string         // tcp or udp
	At    netip.AddrPort // an unspecified address stands for all that the host has of its family
}
