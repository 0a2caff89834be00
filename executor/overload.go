// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"math"
	"sync"
	"time"

	"satld/executor/internal/load"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/model/condition"
)

// overloadShown is how long the status keeps an overload, so that it does not change with each probe.
const overloadShown = 30 * time.Second

// loadWatch finds out whether a task is busy when its probes fail. See docs/reference/health/overload.md.
type loadWatch struct {
	*supervisor
	c *Container

	mu          sync.Mutex
	live, ready gaugedProbe // its first or only probe, and a readiness probe beside that
	overloadAt  time.Time   // when a probe last showed an overload
	stopped     bool
}

// gaugedProbe is a probe with what its results have shown.
type gaugedProbe struct {
	settings healthcheck.Settings
	probe    probe.Probe
	gauge    load.Gauge
	late     *lateProbe // nil unless one runs
	lastCall *lateProbe // the same; see load.LastCall
}

// lateProbe is an attempt that waits much longer than the others, beside them.
type lateProbe struct {
	abandon context.CancelFunc
	ended   <-chan struct{}
}

// probeWithID returns the probe with an ID of the monitor.
func (w *loadWatch) probeWithID(id string) *gaugedProbe {
	if id == w.c.id {
		return &w.live
	}
	return &w.ready
}

// around returns the healthcheck.Watch.Around of a probe.
func (w *loadWatch) around(id string, s healthcheck.Settings, made probe.Probe) func(context.Context, time.Duration, func() healthcheck.Result) healthcheck.Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.probeWithID(id)
	*p = gaugedProbe{settings: s, probe: made, gauge: load.Gauge{Readiness: s.Readiness, Timeout: s.Timeout}}
	return func(ctx context.Context, timeout time.Duration, attempt func() healthcheck.Result) healthcheck.Result {
		result := attempt()
		rec := w.c.record()
		if ctx.Err() != nil || rec.TaskID == "" || s.Action == healthcheck.None {
			return result
		}
		if neverPassed := !rec.Phase.Passed() || rec.Live.Waived; neverPassed && !result.Passed() {
			return result
		}
		w.mu.Lock()
		p.gauge.Timeout = timeout
		w.add(p, result)
		busy := rec.Preset && p.gauge.Busy()
		w.mu.Unlock()
		switch {
		case result.Passed():
		case busy:
			// Beside a calm task its failures count, so that it is withdrawn.
			result.Busy, result.Patience = !w.backends.choice(rec).BesideCalm, math.MaxInt64
		case s.ReplaceAfter == 0 && result.Phase != probe.PhaseConnect && w.willFailOpen(rec):
			result.Patience = condition.Patience // it may still serve, and nothing else does
		}
		return result
	}
}

func (w *loadWatch) willFailOpen(rec Record) bool {
	return rec.FailOpen && !w.backends.othersServe(rec)
}

// addCheck takes the result of a check for ejection that has repeated a probe.
func (w *loadWatch) addCheck(id string, r probe.Result) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.add(w.probeWithID(id), r)
}

// add takes a result, and follows a timeout with a late probe. w.mu must be held.
func (w *loadWatch) add(p *gaugedProbe, r probe.Result) {
	rec := w.c.record()
	if w.stopped || rec.State == Paused {
		return
	}
	if r.Passed() && p.late != nil {
		p.late.abandon()
	}
	// By the specification, commands run one at a time.
	mayOverlap := p.settings.Kind.Connects() || rec.Preset || rec.FailOpen
	if load.SymptomOf(r) == load.TimedOut && mayOverlap {
		p.gauge.AddTimeout(r)
		w.awaitAnswer(p, rec.Preset)
	} else {
		p.gauge.Add(r)
	}
	w.publish(p, r)
}

// awaitAnswer starts the late probe. With retry, another one follows an error at once: only a late probe can show
// a recovery during a spike, and it needs long enough in the queue. w.mu must be held.
func (w *loadWatch) awaitAnswer(p *gaugedProbe, retry bool) {
	w.probeLate(&p.late, p.probe, max(condition.Patience, p.gauge.Timeout), func(r probe.Result) {
		p.gauge.AddLate(r)
		w.publish(p, r)
		if retry && !r.Passed() && !load.SymptomOf(r).Silent() {
			w.awaitAnswer(p, false)
		}
	})
}

// probeLate starts an attempt in a slot, unless one runs there, and passes its result to add. w.mu must be held, and is for add.
func (w *loadWatch) probeLate(slot **lateProbe, p probe.Probe, timeout time.Duration, add func(probe.Result)) {
	if *slot != nil {
		return
	}
	ctx, abandon := context.WithCancel(w.bg.ctx)
	ended := make(chan struct{})
	*slot = &lateProbe{abandon: abandon, ended: ended}
	w.bg.Go(func() {
		defer close(ended)
		defer abandon()
		r := p.Attempt(ctx, timeout)
		w.mu.Lock()
		defer w.mu.Unlock()
		*slot = nil
		if ctx.Err() == nil {
			add(r)
		}
	})
}

// abandonLate kills the late probes, and returns them. If last is set, no others follow. w may be nil.
func (w *loadWatch) abandonLate(last bool) (killed []*lateProbe) {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = w.stopped || last
	for _, late := range []*lateProbe{w.live.late, w.live.lastCall, w.ready.late} {
		if late != nil {
			late.abandon()
			killed = append(killed, late)
		}
	}
	return killed
}

// end waits until no late probe runs, because a command would keep the task's root busy. w may be nil.
func (w *loadWatch) end(ctx context.Context) error {
	for _, late := range w.abandonLate(true) {
		select {
		case <-late.ended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// spares reports whether an unhealthy task keeps running, because it may yet turn out to be busy. Its successor
// need not wait for that. w may be nil.
func (w *loadWatch) spares(rec Record) bool {
	if w == nil || !rec.Preset || !rec.Phase.Passed() {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.live.hopelessAt(time.Now())
}

// giveLastCall probes a spared task afresh if it is about to be given up.
func (w *loadWatch) giveLastCall() {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &w.live
	if w.stopped || p.late == nil || !p.hopelessAt(time.Now().Add(load.LastCall)) {
		return
	}
	w.probeLate(&p.lastCall, p.probe, load.LastCall, func(r probe.Result) {
		if r.Passed() {
			w.add(p, r)
		}
	})
}

// hopelessAt reports whether the task is given up at a time, unless the probe passes until then.
func (p *gaugedProbe) hopelessAt(at time.Time) bool {
	patience := condition.Patience
	if s := p.settings; s.ReplaceAfter > 0 {
		patience = min(patience, time.Duration(s.ReplaceAfter-1)*s.Interval)
	}
	return p.gauge.Hopeless(at, patience)
}

// rulesOutQueue reports whether a probe shows that the task's clients would wait in vain. w may be nil.
func (w *loadWatch) rulesOutQueue() bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.live.gauge.RulesOutQueue() || w.ready.gauge.RulesOutQueue()
}

// publish brings Record.Load and Record.Overload up to date after a result. w.mu must be held.
func (w *loadWatch) publish(p *gaugedProbe, r probe.Result) {
	rec, now := w.c.record(), load.Of(&w.live.gauge, &w.ready.gauge)
	overload, works := p.gauge.Overload(r), r.Passed() || now == condition.Busy
	if overload != condition.NoOverload {
		w.overloadAt = time.Now()
	} else if works && time.Since(w.overloadAt) < overloadShown {
		overload = rec.Overload
	}
	if !rec.Preset && now.Overloaded() {
		now = condition.Calm // nothing follows from it, so it is not worth a write
	}
	unchanged := now == rec.Load && overload == rec.Overload
	if unchanged || rec.Phase.Stops() || !rec.State.Live() {
		return
	}
	w.records.updateAsync(w.c, func(r *Record) { r.Load, r.Overload = now, overload })
	if rec.Preset && now != rec.Load {
		w.bg.Go(func() { w.backends.updateStanding(w.bg.ctx, w.c) })
	}
	if rec.Overload == condition.NoOverload && overload != condition.NoOverload {
		w.log.with(rec).Warn("task overloaded: it passes its probe only late, or now and then")
	}
}
