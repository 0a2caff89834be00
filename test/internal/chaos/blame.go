// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"slices"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// blame returns the excuse if a request may have gone to a task that could not answer. blind is set if the
// daemons of all healthy tasks are silent.
func (h *History) blame(t *Task, r *Request, blind bool) promise.Excuse {
	unrelayed := func(f *Fault) bool { return f.silences(r.Node) && f.From <= t.closed() && !h.relayed(t, r, f) }
	if t.closed() <= r.To && h.during(r.From-catchUp-h.Slack, r.To, unrelayed) {
		return promise.NoDaemon
	}
	if t.Crashed && t.Ended <= r.To {
		if e := h.unannounced(t, r, t.Ended, promise.AtOnce, promise.Crash, blind); e != promise.None {
			return e
		}
	}
	for _, f := range h.Faults {
		if e := h.blameFault(f, t, r, blind); e != promise.None {
			return e
		}
	}
	return promise.None
}

// blameFault returns the excuse if a fault may have kept a request from being answered by a task.
func (h *History) blameFault(f *Fault, t *Task, r *Request, blind bool) promise.Excuse {
	if !f.overlaps(r.From-h.allowed(promise.LinkLoss), r.To) {
		return promise.None
	}
	if f.Task == t {
		if r.Task != t || f.To < r.From {
			return promise.None
		}
		if h.ejectable(f, r) {
			return h.unannounced(t, r, f.From, promise.Ejection(h.symptom(t, f.From, r.To)), promise.NotEjected, blind)
		}
		return h.unannounced(t, r, f.From, h.withdrawal(t, f.From, r.To), promise.Failing, blind)
	}
	if !f.separates(r.Node, t.Node) || t.closed() < f.From {
		return promise.None
	}
	switch {
	case f.Op == schedule.CutData:
		if h.pathUnknown(f, t, r) {
			return promise.BrokenPath
		}
	case f.Op == schedule.Cut: // only polls are sure to find a partition between two nodes
		if r.From <= h.noticed(f.From, promise.LinkLoss, r.Node) {
			return promise.BrokenLink
		}
	case r.From <= h.noticed(f.From, promise.MachineLoss, r.Node):
		return promise.LostMachine
	}
	if blind {
		return promise.SilentNode
	}
	return promise.None
}

// unannounced returns why the node of a request need not know of a task's fault yet. That is e within the limit.
func (h *History) unannounced(t *Task, r *Request, fault Time, limit promise.Limit, e promise.Excuse, blind bool) promise.Excuse {
	if r.From <= fault+h.allowed(limit) {
		return e
	}
	if r.From <= h.noticed(fault, limit, r.Node) {
		return promise.NoDaemon
	}
	if r.From > h.noticed(fault, limit, t.Node) {
		return promise.None
	}
	// The task's daemon is away. The other nodes "prefer tasks elsewhere" once their polls have failed.
	avoided := func(f *Fault) bool { return f.silences(t.Node) && h.noticed(f.From, promise.LinkLoss, r.Node) < r.From }
	if blind || !h.during(r.To, r.To, avoided) {
		return promise.SilentNode
	}
	return promise.None
}

// symptom returns how a task has failed between two times.
func (h *History) symptom(t *Task, from, to Time) promise.Symptom {
	if h.during(from, to, func(f *Fault) bool { return f.Task == t && f.Op == schedule.Hang }) {
		return promise.Hangs
	}
	return promise.Errors
}

// withdrawal returns the limit for the verdict on a task that fails between two times.
func (h *History) withdrawal(t *Task, from, to Time) promise.Limit {
	return promise.Withdrawal(t.Revision, h.symptom(t, from, to))
}

// ejectable reports whether the task of a fault must be ejected: its service has ejection, and at least as many
// of the tasks that the request's node has used are healthy as are not.
func (h *History) ejectable(fault *Fault, r *Request) bool {
	t := fault.Task
	if slices.ContainsFunc(h.specs(t.ServiceID, r.To), func(s schedule.Service) bool { return !s.Has(schedule.Eject) }) {
		return false
	}
	var good, doubtful int
	for _, o := range h.Tasks {
		if o.ServiceID != t.ServiceID || o.passed() > r.To || o.closed() < fault.From-propagation {
			continue
		}
		troubled := func(f *Fault) bool { return f.Task == o || f.silences(o.Node) || f.separates(r.Node, o.Node) }
		serves := h.answered(o, r.Node, fault.From-Window, fault.From) && h.answered(o, r.Node, r.From, r.From+Window)
		if serves && !h.during(fault.From-propagation, r.To, troubled) {
			good++
		} else {
			doubtful++
		}
	}
	return good >= doubtful
}

// relayed reports whether the node of a task that closed during the absence of the request's daemon had to lead
// the request on. See "A node without satld" in docs/reference/cluster.md.
func (h *History) relayed(t *Task, r *Request, absence *Fault) bool {
	since := absence.From - reconnection
	sudden := t.Crashed || h.during(since, r.To, func(f *Fault) bool { return f.Task == t })
	if sudden && r.From <= max(absence.From+unnoticed, t.closed()+propagation)+h.Slack {
		return false
	}
	otherPort := slices.ContainsFunc(h.Tasks, func(o *Task) bool {
		return o.Service == t.Service && o.passed() <= r.To && o.closed() >= r.From && (o.ServiceID != t.ServiceID || o.Revision[schedule.Port] != t.Revision[schedule.Port])
	})
	return t.Node != r.Node && r.To < absence.To && !otherPort &&
		!h.during(since, r.To, func(f *Fault) bool { return f != absence && f.Op >= schedule.Unplug })
}

// pathUnknown reports whether a request may have gone to a task behind a cut data path. A node checks the path only
// while the task serves and both daemons answer.
func (h *History) pathUnknown(cut *Fault, t *Task, r *Request) bool {
	if cut.To < r.From {
		return false
	}
	since := r.From - h.allowed(promise.PathLoss)
	if max(cut.From, t.passed()) >= since {
		return true
	}
	unchecked := func(f *Fault) bool {
		return f.silences(r.Node) || f.silences(t.Node) || f.disturbs() && f.separates(r.Node, t.Node)
	}
	failed := func(f *Fault) bool { return f.Task == t }
	if h.during(since, r.To, unchecked) || h.during(since-promise.Return(t.Revision).Allowed(), r.To, failed) {
		return true
	}
	return h.wanted(since, r.To, func(in *Intent) bool { return in.From >= since }) // it may have been promoted or readmitted
}

// noticed returns by when an event must be known. The limit begins again when a daemon of the nodes returns.
func (h *History) noticed(event Time, l promise.Limit, nodes ...schedule.Node) Time {
	by := event + h.allowed(l)
	for _, f := range h.Faults {
		if f.overlaps(event-catchUp, by) && slices.ContainsFunc(nodes, f.silences) {
			by = max(by, f.To+max(h.allowed(l), catchUp+h.Slack))
		}
	}
	return by
}
