// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"satld/internal/loop"
	"satld/test/internal/promise"
)

// limit returns an excuse while it is within its time. After that it returns the known issue that prolongs it, or promise.None.
func (c *client) limit(e promise.Excuse) promise.Excuse {
	w := c.s.w
	if w.move != nil && (e == promise.Reconnecting || e == promise.NoManager) {
		e = promise.Moving
	}
	use := promise.Use{Excuse: e, At: time.Since(w.begun), Event: c.lastEvent().Sub(w.begun), Specs: c.s.specs}
	if !c.stopwatch.Expired(use) {
		return e
	}
	awaitsDaemon := e == promise.SilentNode || e == promise.Recovering
	if awaitsDaemon && slices.ContainsFunc(c.s.running(), func(p *process) bool { return !p.m.awake() }) {
		return promise.NoDaemon
	}
	awaitsManager := e == promise.NoManager || e == promise.Moving || e == promise.Stopping
	if awaitsManager && slices.ContainsFunc(w.machines, c.missesNewsThrough) {
		return promise.CutOff
	}
	w.logf("    %v has outlasted its excuse: %v", c, e)
	return promise.None
}

// missesNewsThrough reports whether a machine lacks a manager, and has the client or a task of its service.
func (c *client) missesNewsThrough(m *machine) bool {
	hasTask := slices.ContainsFunc(c.s.running(), func(p *process) bool { return p.m == m })
	return m.lacksManager() && (m == c.m || hasTask)
}

// lastEvent returns when satld last got something new to react to for the client.
func (c *client) lastEvent() time.Time {
	last := c.s.w.disturbed
	for _, p := range c.s.processes {
		for _, at := range []time.Time{p.returned, p.harmed, p.ordered, p.withdrawn, p.exit.At, p.learnedBy[c.m]} {
			last = loop.Later(last, at)
		}
	}
	return last
}
