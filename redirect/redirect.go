// SPDX-License-Identifier: BSD-2-Clause

// Package redirect keeps the import path of traffic/redirect from release 9a80fcb.
//
// Deprecated: use satld/traffic/redirect.
package redirect

import (
	"net/netip"

	"satld/traffic/redirect"
)

// Flow is redirect.Flow.
type Flow = redirect.Flow

// Key is redirect.Key.
type Key = redirect.Key

// Pool is redirect.Pool.
type Pool = redirect.Pool

// Rules is redirect.Rules.
type Rules = redirect.Rules

// Subnet is redirect.Subnet.
type Subnet = redirect.Subnet

// MakeKey returns the key of a published port.
func MakeKey(proto string, host netip.Addr, published uint16) Key {
	return redirect.Port{Proto: proto, HostIP: host, Published: published}.Key()
}
