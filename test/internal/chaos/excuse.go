// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"fmt"
	"slices"
	"time"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// Times that are no allowance of their own. Those are in package promise.
const (
	propagation  = time.Second      // of a verdict or an order to other nodes
	suspicion    = 2 * time.Second  // of a lost machine
	catchUp      = 3 * time.Second  // of a daemon that returns: its wait for current routes, and one poll
	unnoticed    = time.Minute      // of a node without its daemon, by another that stops no healthy task
	reconnection = 20 * time.Second // of nodes to each other, with their back-off
)

// allowed returns how long satld may take for a promise on this machine.
func (h *History) allowed(l promise.Limit) time.Duration { return l.With(h.Slack) }

// excuse returns the excuse of a failed request, or else an error that says why it has none.
func (h *History) excuse(r *Request) (promise.Excuse, error) {
	if h.during(r.From-catchUp-h.Slack, r.To, func(f *Fault) bool { return f.Op == schedule.PowerOff && f.Node == r.Node }) {
		return promise.NodeOff, nil
	}
	tasks := filter(h.Tasks, func(t *Task) bool { return t.Service == r.Service && t.passed() <= r.To })
	var owed []*Task // that should have got the request
	omitted := promise.NoHealthyTask
	for _, t := range tasks {
		if e := h.excuseOmission(t, r, tasks); e == promise.None {
			owed = append(owed, t)
		} else {
			omitted = min(omitted, e)
		}
	}
	if len(owed) == 0 && !omitted.Avoidable() {
		return omitted, nil
	}
	// A node cannot choose between tasks whose daemons are all silent.
	blind := !slices.ContainsFunc(owed, func(t *Task) bool {
		return !h.during(r.From-h.allowed(promise.Repair), r.To, func(f *Fault) bool { return f.silences(t.Node) })
	})
	if r.Task != nil {
		tasks = []*Task{r.Task}
	}
	for _, t := range tasks {
		if e := h.blame(t, r, blind && len(owed) > 0); e != promise.None {
			return e, nil
		}
	}
	if len(owed) == 0 {
		return omitted, nil
	}
	if t := owed[0]; t.closed() <= r.To {
		return promise.None, fmt.Errorf("%w, after satld has stopped the healthy %v", r.Err, t)
	}
	return promise.None, fmt.Errorf("%w, although %v is healthy", r.Err, owed[0])
}

// excuseOmission returns why a task need not have got a request, or promise.None.
func (h *History) excuseOmission(t *Task, r *Request, tasks []*Task) promise.Excuse {
	e := h.unfit(t, r)
	if e == promise.None && h.mayHaveLeft(t, r, tasks) {
		e = promise.Stopping
	}
	if e == promise.None {
		return e
	}
	if t.closed() <= r.To || h.released(t, r.To) {
		return promise.NoHealthyTask
	}
	return e
}

// unfit returns why a task could not have answered a request or the node could not know that, whether or not satld has stopped it.
func (h *History) unfit(t *Task, r *Request) promise.Excuse {
	if t.Crashed && t.Ended <= r.To {
		return promise.NoHealthyTask
	}
	// The task has been usable since then, and why says what has ended last.
	since, why := t.passed(), promise.NewTask
	obstacle := func(ended, known Time, e promise.Excuse) {
		if ended >= r.From {
			known, e = never, promise.NoHealthyTask
		}
		if known > since {
			since, why = known, e
		}
	}
	for _, f := range h.Faults {
		switch {
		case f.From > r.To:
		case f.Op == schedule.PowerOff && f.Node == t.Node && f.To >= t.Ended:
			return promise.NoHealthyTask
		case f.Task == t: // the verdict can come after the fault's end
			obstacle(f.To, h.noticed(f.To, promise.Return(t.Revision), t.Node, r.Node), promise.Recovering)
		case f.Op == schedule.CutData && f.separates(r.Node, t.Node):
			obstacle(f.To, f.To+h.allowed(promise.Repair), promise.Reconnecting)
		case f.separates(r.Node, t.Node):
			obstacle(f.To, f.To+suspicion+h.Slack, promise.Reconnecting)
		}
	}
	standby := false
	for _, in := range h.Intents {
		if in.From <= r.To && in.nodeOf(t).Unready {
			obstacle(in.To, in.To+h.allowed(promise.AtOnce), promise.NewTask)
		}
		spec := in.Services[t.ServiceID].Spec
		standby = standby || spec.Has(schedule.Standby) && spec.Revision() == t.Revision
	}
	switch {
	case since > r.From:
		return why
	case h.answered(t, r.Node, since, r.From):
		return promise.None
	case standby: // only its traffic shows that it was promoted
		return promise.NoHealthyTask
	case t.passed()+h.allowed(promise.AtOnce) > r.From:
		return promise.NewTask
	case h.during(r.From-h.allowed(promise.ManagerSwitch), r.To, (*Fault).disturbs):
		return promise.NoManager
	}
	return promise.None
}

// mayHaveLeft reports whether satld was right to take a task out of traffic for its stop.
func (h *History) mayHaveLeft(t *Task, r *Request, tasks []*Task) bool {
	if t.closed() == never || h.answered(t, r.Node, r.To+propagation, never) {
		return false
	}
	if h.released(t, r.To) {
		return true
	}
	left := h.lastRequest(t)
	decided := min(left, r.From) - propagation
	led := h.lastLed(left)
	for _, f := range slices.Backward(h.Faults) {
		if f.Task == t && f.From <= r.To && left <= h.noticed(f.To, promise.Return(t.Revision), t.Node) {
			return true // it was unhealthy
		}
		if f.disturbs() && (f.Node == t.Node || f.Peer == t.Node) && f.overlaps(led-reconnection, left) {
			decided = min(decided, f.From) // the order may have been under way since then
		}
	}
	// Another task was in traffic at that time, and has failed or left since.
	return slices.ContainsFunc(tasks, func(o *Task) bool {
		last := h.lastRequest(o)
		if o == t || o.passed() > left+Window || last < decided-suspicion-h.Slack {
			return false
		}
		return last > left+Window && last < r.From || h.troubled(o, r, decided)
	})
}

// lastLed returns the given time or, if the managers have only just regained their quorum, when they lost it.
func (h *History) lastLed(at Time) Time {
	for _, f := range slices.Backward(h.Faults) {
		if f.disturbs() && f.overlaps(at-reconnection, at) && !h.hasQuorum(f.From, f.From) {
			at = f.From
		}
	}
	return at
}

// troubled reports whether a fault or the operator has kept a task from a request's node since a time.
func (h *History) troubled(t *Task, r *Request, since Time) bool {
	return t.Crashed && t.Ended <= r.To || h.released(t, r.To) ||
		h.wanted(since, r.To, func(in *Intent) bool { return in.nodeOf(t).Unready }) ||
		h.during(since-promise.Return(t.Revision).Allowed(), r.To, func(f *Fault) bool { return f.Task == t || f.separates(r.Node, t.Node) })
}
