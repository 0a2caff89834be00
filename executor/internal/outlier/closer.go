// SPDX-License-Identifier: BSD-2-Clause

// Package outlier decides when the open connections of a broken task are closed. It does no I/O, and reads no clock.
package outlier

import (
	"net/netip"
	"time"

	"satld/internal/host/sockets"
)

const (
	// SampleEvery is the time between two samples of a task with clients.
	SampleEvery = 250 * time.Millisecond
	// pause is how long nothing must pass until an answer counts as complete, or a request as ignored.
	pause = time.Second
)

// Closer chooses when the connections of a withdrawn task are closed, so that its clients open new ones to other tasks.
type Closer struct {
	Since time.Time     // when it was withdrawn
	Limit time.Duration // from then until all are closed
	Busy  bool          // the task still works off its requests, so these may wait without a limit

	seen map[[2]netip.AddrPort]history // at the last sample
}

// history is what the samples have shown of a connection.
type history struct {
	sockets.Conn
	unread time.Time // since when the task has not read what the client sent
	bursts int       // samples that have shown new packets
}

// Due takes the connections of clients in a sample, and returns those to close now. last is set once the limit is reached.
func (c *Closer) Due(conns []sockets.Conn, now time.Time) (due []sockets.Conn, last bool) {
	last = now.Sub(c.Since) >= c.Limit && !c.Busy
	seen := make(map[[2]netip.AddrPort]history, len(conns))
	for _, conn := range conns {
		ends := [2]netip.AddrPort{conn.Local, conn.Remote}
		h, known := c.seen[ends]
		reads := conn.Unread == 0 || conn.Unread < h.Unread || h.Unread == 0
		if reads || c.Busy {
			h.unread = now
		}
		if known && conn.Idle < h.Idle+SampleEvery/2 {
			h.bursts++
		}
		// A connection that is new may be for a single request, and end by itself.
		if h.Conn = conn; last || known && h.atRest(now.Sub(c.Since), now) {
			due = append(due, conn)
		}
		seen[ends] = h
	}
	c.seen = seen
	return due, last
}

// atRest reports whether the task seems to work on no request of the connection. withdrawn is the time since its withdrawal.
func (h history) atRest(withdrawn time.Duration, now time.Time) bool {
	switch {
	case h.Unread > 0:
		return now.Sub(h.unread) >= pause // the task is frozen
	case h.Unsent > 0, h.Unanswered:
		return false
	case h.Asked < 0:
		// FreeBSD shows only that packets arrive: a request, and later the acknowledgement of its answer.
		return h.bursts >= 2
	}
	// A download that began before the withdrawal may continue.
	return h.Asked < withdrawn || h.Idle >= pause && !h.Tied
}

// Unused reports whether a connection has carried nothing for a time, and no request is known to wait on it.
func Unused(c sockets.Conn, d time.Duration) bool {
	waits := c.Unread > 0 || c.Unsent > 0 || c.Unanswered
	return c.Idle >= d && !waits
}
