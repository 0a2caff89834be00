// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"slices"
	"time"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// closing is how long an idle connection may outlast the withdrawal of its task.
const closing = 3 * time.Second

// Held is a connection to a node's published port that stays idle after its first request.
type Held struct {
	Span
	Node schedule.Node
	Task *Task
}

// Hold records a request, and then its connection until await returns. That reports whether the other side has ended it.
func (r *Recorder) Hold(service string, n schedule.Node, get func(path string) error, await func() bool) {
	req := r.Request(service, n, get)
	var c *Held
	r.locked(func(h *History, now Time) {
		if req.Err == nil && req.Task != nil {
			c = &Held{Span{now, never}, n, req.Task}
			h.Held = append(h.Held, c)
		}
	})
	if c != nil && await() {
		r.locked(func(_ *History, now Time) { c.To = now })
	}
}

// misheld says what is wrong with the end of a connection, or returns "".
func (h *History) misheld(c *Held) (at Time, why string) {
	t := c.Task
	others := func(from, to Time) bool { // of its service answer through the node all the time
		for s := from; s < to; s += time.Second {
			answers := func(o *Task) bool {
				sibling := o != t && o.Service == t.Service
				serves := o.passed() <= s // a request that was sent earlier may reach it with a retransmission
				return sibling && serves && h.answered(o, c.Node, s, s+time.Second+h.Slack)
			}
			if !slices.ContainsFunc(h.Tasks, answers) {
				return false
			}
		}
		return true
	}
	for _, f := range h.Faults {
		var due Time
		switch {
		case f.Task == t && !h.wanted(c.From, f.To, func(in *Intent) bool {
			return in.Services[t.ServiceID].Spec.Has(schedule.KeepConnections) || in.From > f.From-reconnection || in.nodeOf(t).Unready || in.nodeOf(t).Drained
		}) && h.answered(t, c.Node, f.From-time.Second, f.From):
			due = f.From + h.withdrawal(t, f.From, f.To).With(closing+h.Slack)
		case (f.Op == schedule.PowerOff || f.Op == schedule.Unplug) && f.Node == t.Node && f.Node != c.Node && h.answered(t, c.Node, f.From-time.Second, f.From):
			due = f.From + h.allowed(promise.Reset)
		default:
			continue
		}
		alone := !h.during(f.From-reconnection, due, func(o *Fault) bool { return o != f })
		if alone && c.From < f.From && due < min(f.To, c.To) && others(f.From+suspicion, due) {
			return due, "is still open"
		}
	}
	if c.To+time.Second+h.Slack < t.closed() && !h.during(c.To-h.allowed(promise.Withdrawal(t.Revision, promise.Hangs))-reconnection, c.To, func(f *Fault) bool { return f.Task == t || f.Op >= schedule.Unplug }) && c.To != never {
		return c.To, "is reset without a fault"
	}
	return 0, ""
}
