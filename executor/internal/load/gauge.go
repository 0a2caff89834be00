// SPDX-License-Identifier: BSD-2-Clause

package load

import (
	"math"
	"time"

	"satld/healthcheck/probe"
	"satld/internal/condition"
)

// Patience is how long a task must fail without a break until it is replaced, if load can explain its last failure.
// Servers such as gunicorn allow a request that long.
const Patience = 30 * time.Second

// queueing is how much longer than at its best a probe takes in a task that has no capacity to spare.
const queueing = time.Second

// Gauge keeps what the last results of a task's probes say about its load.
type Gauge struct {
	byProbe map[string]sign
}

type sign struct {
	load    condition.Load
	at      time.Time
	broken  bool
	fastest time.Duration // of all passes so far
	passed  time.Time     // when the last one ended
}

// Add takes a result of one of the probes. answering is whether the task answers its clients.
func (g *Gauge) Add(id string, r probe.Result, answering bool) {
	if g.byProbe == nil {
		g.byProbe = make(map[string]sign)
	}
	s, took, last := SymptomOf(r), r.End.Sub(r.Start), g.byProbe[id]
	if s == Passed && (last.fastest == 0 || took < last.fastest) {
		last.fastest = took
	}
	if s == Passed {
		last.passed = r.End
	}
	next := sign{at: r.End, fastest: last.fastest, passed: last.passed}
	switch {
	case s == Broken:
		next.broken = true
	case s == TurnedAway:
		next.load = condition.Shedding
	case s.NeedsEvidence() && answering:
		next.load = condition.Busy
	case s.NeedsEvidence():
		next.load = condition.Stalled
	case took >= last.fastest+queueing:
		next.load = condition.Busy
	case last.load.Overloaded() && r.End.Sub(last.at) < Memory:
		next = last // an overloaded task passes now and then
	}
	g.byProbe[id] = next
}

// Patience returns how long a probe must have failed until a result replaces the task.
func (g *Gauge) Patience(id string, r probe.Result) time.Duration {
	switch {
	case SymptomOf(r) == Broken:
		return 0
	case r.End.Sub(g.byProbe[id].passed) < Patience:
		return math.MaxInt64 // the checks for ejection get through now and then
	}
	return Patience
}

// Load returns the task's load. It is calm while a probe fails for another reason, so that nothing excuses that.
func (g *Gauge) Load() (l condition.Load) {
	for _, s := range g.byProbe {
		if s.broken {
			return condition.Calm
		}
		l = max(l, s.load)
	}
	return l
}
