// SPDX-License-Identifier: BSD-2-Clause

// Package load finds out from the sockets of an overloaded task whether more tasks would relieve it.
package load

import (
	"net/netip"
	"slices"
	"time"

	"satld/internal/host/sockets"
)

// inUse is how long a connection may carry nothing and still count as used.
const inUse = 10 * time.Second

// Reading is a sample of a task's sockets.
type Reading struct {
	sockets.Sample
	At       time.Time
	Probes   int64 // how many connections its probes have opened so far
	IsClient func(sockets.Conn) bool
}

type ends struct{ local, remote netip.AddrPort }

// Pinned reports whether, between two readings, a task's clients have used the connections that they had, and opened
// no other. A task that was added meanwhile then gets none of their requests.
func Pinned(before, after Reading) bool {
	own := after.Probes - before.Probes + after.Opened - before.Opened
	if int64(after.Accepted-before.Accepted) > own {
		return false
	}
	had := make(map[ends]bool)
	for _, c := range before.Conns {
		had[ends{c.Local, c.Remote}] = true
	}
	return slices.ContainsFunc(after.Conns, func(c sockets.Conn) bool {
		return had[ends{c.Local, c.Remote}] && after.IsClient(c) && c.Idle < inUse
	})
}
