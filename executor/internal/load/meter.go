// SPDX-License-Identifier: BSD-2-Clause

package load

import (
	"net/netip"
	"time"

	"satld/internal/sockets"
)

const (
	// Memory is how long an answer, or a sign of overload, still counts. Requests may take that long.
	Memory = 10 * time.Second
	// missLimit is how long the last reading stands in for those that fail.
	missLimit = time.Minute
	// smallestAnswer is more than a ping of WebSocket or HTTP/2 takes, also with TLS.
	smallestAnswer = 64
	// fastestHeartbeat tells heartbeats from the small answers of a busy cache.
	fastestHeartbeat = 50 * time.Millisecond
	// handshake is the time in which a new connection's data may belong to TLS, which works even if requests hang.
	handshake = 500 * time.Millisecond
)

// Reading is a sample of a task's sockets.
type Reading struct {
	sockets.Sample
	At       time.Time
	Probes   int64 // how many connections its probes have opened so far
	IsClient func(sockets.Conn) bool
}

// Meter finds out from successive readings whether a task answers its clients.
type Meter struct {
	last     Reading
	conns    map[ends]tracked // the open ones of last
	answered time.Time        // when a reading last showed an answer
	assumed  time.Time        // when a failed reading last counted as one
}

type ends struct{ local, remote netip.AddrPort }

type tracked struct {
	sockets.Conn
	client bool      // decided at first sight, because a probe's connection outlasts the probe
	since  time.Time // when that was
}

// Answering reports whether the task has answered a client lately.
func (m *Meter) Answering(now time.Time) bool {
	return now.Sub(m.answered) < Memory || now.Sub(m.assumed) < Memory
}

// Begin takes the first reading of an attempt. It does not compare that with an old one.
func (m *Meter) Begin(r Reading) {
	if r.At.Sub(m.last.At) > Memory {
		m.last = Reading{}
	}
	m.Add(r)
}

// Miss notes a reading that has failed. Overload causes that too, so a task that was answering still counts as answering.
func (m *Meter) Miss(now time.Time) {
	if now.Sub(m.last.At) < missLimit && m.last.At.Sub(m.answered) < Memory {
		m.assumed = now
	}
}

// Add takes a reading, and compares it with the last.
func (m *Meter) Add(r Reading) {
	conns := make(map[ends]tracked)
	for _, c := range r.Conns {
		if c.Closed {
			continue
		}
		t, known := m.conns[ends{c.Local, c.Remote}]
		if !known {
			t.client, t.since = r.IsClient(c), r.At
		}
		t.Conn = c
		conns[ends{c.Local, c.Remote}] = t
	}
	if !m.last.At.IsZero() && (m.answeredVisibly(r) || m.answeredByCounters(r, conns)) {
		m.answered = r.At
	}
	r.Conns = nil
	m.last, m.conns = r, conns
}

// answeredVisibly reports whether a connection that is in both readings shows an answer.
func (m *Meter) answeredVisibly(r Reading) bool {
	for _, c := range r.Conns {
		before := m.conns[ends{c.Local, c.Remote}]
		if !before.client {
			continue
		}
		waited := before.Unanswered || before.Unread > 0
		if c.Closed && waited {
			return true // the task has closed it first, as servers without keep-alive do after an answer
		}
		asked := waited || c.Received > before.Received
		pastHandshake := before.Sent > 0 || m.last.At.Sub(before.since)+before.Idle >= handshake
		if asked && pastHandshake && !onlyHeartbeats(c.Sent-before.Sent, c.Segments-before.Segments, r.At.Sub(m.last.At)) {
			return true
		}
	}
	return false
}

// answeredByCounters reports whether clients have come to an end of their requests, and the task has sent data that nothing
// else explains. That covers the connections that are gone, and those of which the system tells too little.
func (m *Meter) answeredByCounters(r Reading, conns map[ends]tracked) bool {
	opened, segments := r.Opened-m.last.Opened, r.Segments-m.last.Segments
	if r.Bytes > 0 && onlyHeartbeats(r.Bytes-m.last.Bytes, segments, r.At.Sub(m.last.At)) {
		return false
	}
	// Each connection that the task opens carries a request, and may lead to the task itself.
	unexplained := segments - opened
	unseen := int64(r.Accepted-m.last.Accepted) - (r.Probes - m.last.Probes) - opened
	finished := false
	for key, c := range conns {
		before, known := m.conns[key]
		unexplained -= max(0, c.Segments-before.Segments)
		if c.client && !known {
			unseen--
		}
		// FreeBSD shows only that a packet has arrived, which may acknowledge data.
		if active := c.Asked < 0 && c.Idle < r.At.Sub(m.last.At); !active || !known {
			continue
		}
		if c.client && c.Unread == 0 {
			finished = true
		} else if !c.Inbound {
			unexplained--
		}
	}
	for key, before := range m.conns {
		if _, open := conns[key]; before.client && !open {
			finished = true
		}
	}
	return unexplained > 0 && (finished || unseen > 0)
}

// onlyHeartbeats reports whether the data that was sent within a time is too little for answers.
func onlyHeartbeats(bytes, segments int64, within time.Duration) bool {
	return bytes < smallestAnswer*max(segments, 1) && segments <= int64(within/fastestHeartbeat)
}
