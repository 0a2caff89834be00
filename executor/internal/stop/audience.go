// SPDX-License-Identifier: BSD-2-Clause

package stop

import (
	"net/netip"
	"slices"
	"time"

	"satld/internal/host/sockets"
	"satld/internal/util/loop"
	"satld/network"
)

// audience is what samples of a task's sockets have shown of its clients.
type audience struct {
	networks []network.Attachment // of the task, except for the ingress network
	// ignored is how many connections of this node, closed within QuietTime, are no sign of a
	// client that will come back.
	ignored int

	last    sockets.Sample
	sampled time.Time // when last was taken; zero before the first sample
	arrived time.Time // when a new connection or a datagram was last noticed
	used    time.Time // when a client last used the task, as far as is known
}

// observe adds a sample.
func (a *audience) observe(s sockets.Sample, now time.Time) {
	if !a.sampled.IsZero() && (s.Accepted > a.last.Accepted || s.Datagrams > a.last.Datagrams) {
		a.arrived, a.used = now, now
	}
	if left := queued(s); left > 0 && left < queued(a.last) {
		a.used = now // it works off a queue, whose requests may be older than answerTime
	}
	a.last, a.sampled = s, now
	var own []time.Duration
	for _, c := range s.Conns {
		switch {
		case !c.Inbound:
		case c.Unsent > 0:
			a.used = now
		case !c.Closed || a.direct(c.Remote.Addr()):
			a.used = loop.Later(a.used, now.Add(-c.Idle))
		case c.Idle < QuietTime:
			own = append(own, c.Idle)
		}
	}
	if len(own) > a.ignored {
		a.used = loop.Later(a.used, now.Add(-slices.Min(own)))
	}
}

// queued returns how many clients wait for an answer.
func queued(s sockets.Sample) (n int) {
	for _, c := range s.Conns {
		if c.Inbound && (c.Unanswered || c.Unread > 0) {
			n++
		}
	}
	return n
}

// miss notes a sample that has failed. It might have shown new clients.
func (a *audience) miss(now time.Time) { a.arrived, a.used = now, now }

// leavesAt returns when the clients have left, if they stay away for quiet.
func (a *audience) leavesAt(quiet time.Duration) time.Time {
	at := a.used.Add(quiet)
	for _, c := range a.last.Conns {
		if c.Inbound && (c.Unanswered || c.Tied) {
			at = loop.Later(at, a.sampled.Add(answerTime-c.Idle))
		}
	}
	return at
}

// silentSince reports whether a direct connection of a client is open, and has been silent since the given time.
func (a *audience) silentSince(since time.Time) bool {
	return slices.ContainsFunc(a.last.Conns, func(c sockets.Conn) bool {
		return c.Inbound && !c.Closed && a.direct(c.Remote.Addr()) && !a.sampled.Add(-c.Idle).After(since)
	})
}

// direct reports whether a peer is in one of the task's networks, and is not this node.
func (a *audience) direct(peer netip.Addr) bool {
	return slices.ContainsFunc(a.networks, func(at network.Attachment) bool {
		return at.Addr.Contains(peer) && peer != at.Gateway || at.Addr6.Contains(peer) && peer != at.Gateway6
	})
}
