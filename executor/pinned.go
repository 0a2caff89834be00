// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"slices"
	"time"

	"satld/executor/internal/load"
	"satld/internal/host/sockets"
)

// pinnedAfter is how long clients must have opened no connection until the status says that they miss the new tasks.
const pinnedAfter = 20 * time.Second

// growth is what a task's node remembers to find clients that stay with it after its service has grown.
type growth struct {
	serving int           // the tasks of its service at the last look
	before  int           // and before they became more
	reading *load.Reading // nil unless it is being watched
}

// notePinned keeps Record.Pinned up to date. It reads the sockets only after the service has grown, and until clients move.
func (s *supervisor) notePinned(c *Container, g growth) growth {
	rec := c.record()
	a := s.backends.traffic.Availability(rec.ServiceName, "")
	last := g.serving
	g.serving = a.Local + a.Remote
	if !a.Complete || !rec.Phase.Passed() {
		return growth{}
	}
	pinned := false
	switch {
	case g.reading == nil && last > 0 && g.serving > last:
		if r, ok := s.readSockets(s.bg.ctx, c); ok && slices.ContainsFunc(r.Conns, r.IsClient) {
			g.before, g.reading = last, &r
		}
	case g.reading == nil, g.serving <= g.before:
		g.reading = nil
	case time.Since(g.reading.At) < pinnedAfter:
		return g
	default:
		r, ok := s.readSockets(s.bg.ctx, c)
		pinned = ok && load.Pinned(*g.reading, r)
		g.reading = nil
		if pinned {
			g.reading = &r
		}
	}
	if pinned != rec.Pinned {
		c.change(func(r *Record) { r.Pinned = pinned })
	}
	return g
}

// readSockets samples the sockets of a task. Those of one in the host's network cannot be told from others.
func (s *supervisor) readSockets(ctx context.Context, c *Container) (_ load.Reading, ok bool) {
	rec := c.record()
	if rec.Host {
		return load.Reading{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	sample, err := s.probes.networks.Sockets(ctx, rec.RuntimeID())
	if err != nil {
		s.log.with(rec).Debug("cannot read the sockets of task", "err", err) // it may have just ended
		return load.Reading{}, false
	}
	isClient := func(conn sockets.Conn) bool { return s.isClient(c, rec, conn) }
	return load.Reading{Sample: sample, At: time.Now(), Probes: c.probesOpened.Load(), IsClient: isClient}, true
}
