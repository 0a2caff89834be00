// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"cmp"
	"slices"
	"time"

	"satld/internal/util/loop"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// pending reports whether satld still has time to react to the last of some events.
func pending(l promise.Limit, events ...time.Time) bool {
	return within(l.Allowed(), slices.MaxFunc(events, time.Time.Compare))
}

// excuse returns why a request may fail at a target. It also returns a task that could have answered, if there is one.
func (c *client) excuse(t target) (promise.Excuse, *process) {
	healthy := slices.DeleteFunc(slices.Clone(c.s.processes), func(p *process) bool { return !c.couldUse(p) })
	if len(healthy) == 0 {
		return promise.NoHealthyTask, nil
	}
	if !c.m.awake() {
		return promise.NoDaemon, healthy[0] // checkRelays judges these routes
	}
	if e := c.excuseTarget(t); e != promise.None {
		return e, healthy[0]
	}
	// The node knows that the target is broken, so it must be unaware of every healthy task.
	excuse := promise.NewTask
	for _, p := range healthy {
		e := c.excuseOmission(p, t)
		if e == promise.None {
			return e, p
		}
		if e != promise.NewTask { // a new task is not the cause while the node misses an older one too
			excuse = e
		}
	}
	return excuse, healthy[0]
}

// couldUse reports whether a process is healthy, the client reaches it, and the operator wants it in traffic.
func (c *client) couldUse(p *process) bool {
	if !c.servedBy(p) || !c.m.carries(p.m) {
		return false
	}
	if p.entered.IsZero() || p.unready() || c.s.removing {
		return false
	}
	ordered := !p.ordered.IsZero()
	if p.released {
		// The operator has accepted a gap, so it counts only until its stop begins.
		return p.routed && !ordered && p.m.leaving.IsZero()
	}
	return !ordered || p.served()
}

// excuseTarget returns why the node may still send requests to a target that fails them.
func (c *client) excuseTarget(t target) promise.Excuse {
	p := t.p
	if p != nil {
		if e := cmp.Or(c.excuseFault(p), c.excuseRelay(t)); e != promise.None {
			return e
		}
	}
	if t.cached && !c.s.redirects(p) {
		return promise.CachedName
	}
	if t.cached && c.awaitsRecovery(p) {
		return promise.CachedName
	}
	if pending(promise.Repair, c.m.asleep) {
		return promise.Reconnecting
	}
	return promise.None
}

// excuseRelay returns why the machine of a target need not know yet that the one to which it relays is lost.
func (c *client) excuseRelay(t target) promise.Excuse {
	next, _ := c.relayOf(t)
	if next == nil || t.p.m.reaches(next.m) {
		return promise.None
	}
	there := *c
	there.m = t.p.m
	return there.excuseBrokenLink(next)
}

// awaitsRecovery reports whether a process, which may be nil, keeps its address because an outage of
// its whole service has just ended. See docs/reference/health/broken-tasks.md.
func (c *client) awaitsRecovery(p *process) bool {
	if p == nil || !p.listening() {
		return false
	}
	return c.m.carries(p.m) && pending(promise.AfterOutage, c.outage)
}

// redirects reports whether the address of a process, or of an ended one, must lead to other tasks.
// See docs/reference/addresses.md.
func (s *service) redirects(p *process) bool {
	if s.hasData(s.spec) {
		return false
	}
	keeps := slices.ContainsFunc(s.specs, func(c schedule.Service) bool { return c.Has(schedule.KeepConnections) })
	return p == nil || !p.listening() || !keeps
}

// excuseFault returns why the node need not know yet that a process fails.
func (c *client) excuseFault(p *process) promise.Excuse {
	switch {
	case !c.m.reaches(p.m):
		return c.excuseBrokenLink(p)
	case c.m.stale(p) && (p.entered.IsZero() || p.service != c.s):
		// The process has the address of one that the node still takes for serving.
		return promise.NoManager
	case !p.m.awake():
		return c.excuseSilentNode(p)
	case !c.m.carries(p.m):
		return c.excuseBrokenPath(p)
	case p.answers() && p.refuses():
		return promise.WrongPort
	}
	excuse, due := c.verdictDue(p)
	switch {
	case within(0, due):
		return excuse
	case c.needs(p):
		return promise.Overload
	case pending(promise.Repair, c.m.apart[p.m], p.m.asleep):
		return promise.Reconnecting
	}
	return promise.None
}

// excuseSilentNode allows for the polls after which "other nodes prefer tasks elsewhere until satld is back".
func (c *client) excuseSilentNode(p *process) promise.Excuse {
	if pending(promise.LinkLoss, p.m.woken, c.m.asleep, c.m.apart[p.m]) {
		return promise.SilentNode
	}
	return promise.None
}

// excuseBrokenLink tells a lost machine, which no other reaches, from a link that only polls are sure to find.
func (c *client) excuseBrokenLink(p *process) promise.Excuse {
	unplugged := p.m.isolated() && !c.m.isolated()
	if unplugged || p.m.off {
		changed := c.m.alone // when the client's machine last lost or regained all others
		if c.m.isolated() {
			changed = c.m.linked
		}
		if pending(promise.MachineLoss, p.m.linked, changed, c.m.asleep) {
			return promise.LostMachine
		}
		return promise.None
	}
	if pending(promise.LinkLoss, c.m.together[p.m], c.m.asleep, p.entered, p.learnedBy[c.m]) {
		return promise.BrokenLink
	}
	return promise.None
}

// excuseBrokenPath allows for a limit of the manual: "satld tests a path only while a task is serving at its other end".
func (c *client) excuseBrokenPath(p *process) promise.Excuse {
	events := []time.Time{c.m.carried[p.m], c.m.apart[p.m], c.m.asleep, p.m.asleep, p.returned, p.learnedBy[c.m]}
	begun := slices.MaxFunc(events, time.Time.Compare)
	// A new role interrupts a test, but undoes no verdict.
	for _, changed := range slices.SortedFunc(slices.Values(slices.Concat(c.m.roleChanges, p.m.roleChanges)), time.Time.Compare) {
		if changed.Sub(begun) < promise.PathLoss.Allowed() {
			begun = loop.Later(begun, changed)
		}
	}
	if pending(promise.PathLoss, begun) {
		return promise.BrokenPath
	}
	return promise.None
}

// verdictDue returns by when a process that cannot answer must have left the pools, and the excuse until then.
func (c *client) verdictDue(p *process) (promise.Excuse, time.Time) {
	if !p.exit.At.IsZero() && p.signalled.IsZero() {
		return promise.Crash, p.exit.At.Add(promise.AtOnce.Allowed())
	}
	if !p.signalled.IsZero() {
		if p.harmed.IsZero() {
			return promise.None, p.signalled // all nodes confirm a withdrawal before the signal
		}
		return promise.Failing, p.signalled.Add(promise.AtOnce.Allowed())
	}
	// A daemon that returns begins a new streak.
	since := loop.Later(p.harmed, p.m.asleep)
	verdict := since.Add(promise.Withdrawal(p.revision, p.symptom()).Allowed())
	ejectable, ok := c.ejectable[p]
	if !ok {
		return promise.Failing, verdict
	}
	ejection := ejectable.Add(promise.Ejection(p.symptom()).Allowed())
	return promise.NotEjected, slices.MinFunc([]time.Time{ejection, verdict}, time.Time.Compare)
}

// excuseOmission returns why the node need not prefer a healthy process to a target that fails.
func (c *client) excuseOmission(p *process, t target) promise.Excuse {
	m := c.m
	switch {
	case p.recovering():
		return promise.Recovering
	case pending(promise.AtOnce, p.returned, p.lastUnready):
		return promise.NewTask
	case pending(promise.Repair, m.separated[p.m]):
		return promise.Reconnecting
	case c.lacksNewsOf(p):
		return promise.NoManager
	case c.mayHaveLeft(p):
		return promise.Stopping
	case c.strandedBy(p):
		return promise.Stranded
	case !p.m.awake() && !c.hasLastResort(p, t):
		return promise.SilentNode
	case p.m.awake() && pending(promise.Repair, p.m.asleep) && !c.hasLastResort(p, t):
		return promise.Reconnecting
	}
	return promise.None
}

// hasLastResort reports whether the node must fall back on a process whose own node is silent: it knows that process, and
// the target is not on a node that is just as silent.
func (c *client) hasLastResort(p *process, t target) bool {
	if p.knownTo[c.m].IsZero() || p.knownTo[c.m].Before(p.returned) {
		return false
	}
	if t.p == nil {
		return true
	}
	silent := !t.p.m.awake() || !c.m.reaches(t.p.m)
	return !silent || t.p.m.isolated()
}

// lacksNewsOf reports whether only a manager could have told the node to use a process, and there was none.
func (c *client) lacksNewsOf(p *process) bool {
	m := c.m
	if p.lastUnready.After(p.knownTo[m]) {
		return m.lacksManagerSince(p.lastUnready) || p.m.lacksManagerSince(p.lastUnready)
	}
	if m == p.m || !p.knownTo[m].IsZero() {
		return false
	}
	return m.lacksManager() || p.m.lacksManager()
}

// mayHaveLeft reports whether a process was rightly told to stop, although the client has no other task now.
func (c *client) mayHaveLeft(p *process) bool {
	s, m := c.s, c.m
	if p.ordered.IsZero() && p.m.leaving.IsZero() {
		return false
	}
	if slices.ContainsFunc(s.processes, func(o *process) bool { return o != p && c.missesSuccessor(o) }) {
		return true
	}
	if !p.routed && s.seemedCovered(p, p.withdrawn) {
		return true
	}
	// Other nodes follow an order to stop before the task's own does.
	justDropped := within(orderDelay+2*tick, p.knownTo[m]) && !slices.Contains(m.pool(s.name), p)
	if justDropped && s.seemedCovered(p, p.knownTo[m]) {
		return true
	}
	return !p.ordered.IsZero() && s.seemedCovered(p, p.ordered)
}

// missesSuccessor reports whether a process serves, so that others may stop, but the client's node cannot know that.
func (c *client) missesSuccessor(p *process) bool {
	if !p.routed || !p.answers() || !c.m.reaches(p.m) {
		return false
	}
	// A node without a manager cannot learn of a successor, and a rollout cannot wait for it without end.
	return p.knownTo[c.m].IsZero() && c.m.lacksManager()
}
