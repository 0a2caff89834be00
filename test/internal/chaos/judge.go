// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"fmt"
	"slices"
	"time"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// Violation is a broken rule.
type Violation struct {
	At     Time
	Rule   sim.Rule
	Detail string
}

func (v Violation) String() string { return fmt.Sprintf("%s: %s", v.Rule, v.Detail) }

// Judge applies the rules to a history whose requests have all ended.
func Judge(h *History) (tally promise.Tally, broken []Violation) {
	tally.Sent = len(h.Requests)
	limits := limiter{h, map[client]promise.Stopwatch{}}
	for _, r := range h.Requests {
		report := func(rule sim.Rule, what string) {
			broken = append(broken, Violation{r.From, rule, fmt.Sprintf("%s at %v: %s", r.Service, r.Node, what)})
		}
		switch t := r.Task; {
		case t == nil:
		case t.Service != r.Service:
			report(sim.Request, "answered by "+t.String())
		case t.passed() > r.To && !h.stale(r.Node, t):
			report(sim.Unproven, t.String()+" has not passed")
		case !h.wanted(r.From, r.To, func(in *Intent) bool { return !in.standby(t) }):
			report(sim.Unpromoted, t.String()+" is a standby")
		}
		if r.Err == nil {
			continue
		}
		excuse, err := limits.excuse(r)
		tally.Failed[excuse]++
		if err != nil {
			report(sim.Request, err.Error())
		}
	}
	for _, c := range h.Held {
		if at, why := h.misheld(c); why != "" {
			broken = append(broken, Violation{at, sim.Connection, fmt.Sprintf("the connection through %v to %v %s", c.Node, c.Task, why)})
		}
	}
	for i, t := range h.Tasks {
		earlier := filter(h.Tasks[:i], func(o *Task) bool {
			return o.ServiceID == t.ServiceID && o.Slot == t.Slot && (t.Slot != 0 || o.Node == t.Node)
		})
		if t.Revision.Has(schedule.Volume) && slices.ContainsFunc(earlier, func(o *Task) bool { return o.Ended > t.Started }) {
			broken = append(broken, Violation{t.Started, sim.OneWriter, t.String() + " starts while its predecessor runs"})
		}
		if h.overBudget(t, earlier) {
			broken = append(broken, Violation{t.Started, sim.Budget, t.String() + " exceeds MaxAttempts"})
		}
		if h.irreplaceable(t) {
			broken = append(broken, Violation{t.Signalled, sim.Irreplaceable, t.String() + " is stopped without a leader"})
		}
	}
	return tally, broken
}

// stale reports whether a node knows the address of a task from an earlier run, and was out of touch at its restart.
func (h *History) stale(n schedule.Node, t *Task) bool {
	restarted := slices.ContainsFunc(h.Tasks, func(o *Task) bool { return o.Host == t.Host && o.passed() < t.Started })
	return restarted && n != t.Node && h.during(t.Started, t.Started, func(f *Fault) bool { return f.silences(n) })
}

func (in *Intent) standby(t *Task) bool {
	s := in.Services[t.ServiceID]
	return s.Held && s.Spec.Has(schedule.Standby) && s.Spec.Revision() == t.Revision
}

// onlyDrains reports whether nothing but drains has led to the intent.
func (in *Intent) onlyDrains() bool {
	return len(in.Commands) > 0 && !slices.ContainsFunc(in.Commands, func(c schedule.Step) bool { return c.Op != schedule.Drain })
}

// overBudget reports whether a task follows too many crashes. A new spec has a full budget, and lost
// nodes, a drain of the crashed task's node and outages of a required service cost none.
func (h *History) overBudget(t *Task, earlier []*Task) bool {
	most := t.Revision[schedule.Attempts]
	return most > 0 && most < len(filter(earlier, func(o *Task) bool {
		return o.Crashed && o.Revision == t.Revision && !h.during(o.Started-reconnection, t.Started, (*Fault).disturbs) &&
			!h.wanted(o.Started, t.Started, func(in *Intent) bool {
				renewed := in.From > o.Started && !in.onlyDrains()
				return renewed || in.nodeOf(o).Drained || in.Services[t.ServiceID].Spec.Has(schedule.RequiresDB)
			})
	}))
}

// irreplaceable reports whether a task was stopped for a fault that began when the managers had no quorum.
func (h *History) irreplaceable(t *Task) bool {
	i := slices.IndexFunc(h.Faults, func(f *Fault) bool { return f.Task == t })
	if i < 0 || t.Signalled == never || h.lastRequest(t) < h.Faults[i].From+2*propagation+h.Slack {
		return false // it may have had its order before
	}
	if h.during(t.Signalled, t.Signalled, func(f *Fault) bool { return f.Op == schedule.Reboot && f.Node == t.Node }) {
		return false
	}
	if t.Signalled-h.Faults[i].From >= 30*time.Second {
		return false // its node restarts it
	}
	return !h.hasQuorum(h.Faults[i].From, t.Signalled)
}

// hasQuorum reports whether most managers have run at some time between from and to.
func (h *History) hasQuorum(from, to Time) bool {
	return h.wanted(to, to, func(in *Intent) bool {
		lead := 0 // of the managers that run over those that do not
		for n := schedule.Node(1); int(n) <= len(in.Nodes); n++ {
			switch {
			case in.Nodes[n.String()].Worker:
			case h.during(to, to, func(f *Fault) bool { return f.silences(n) && f.From <= from }):
				lead--
			default:
				lead++
			}
		}
		return lead > 0
	})
}
