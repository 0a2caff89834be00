// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"sync"
	"time"

	"satld/executor/internal/load"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/condition"
	"satld/internal/loop"
	"satld/internal/sockets"
)

const (
	// slowAttempt is the longest time after which a task's sockets are read during an attempt. Quick ones cost no reading.
	slowAttempt = 2 * time.Second
	// readingGap is the time between the two readings after an attempt that has failed at once.
	readingGap = time.Second
	// overloadShown is how long the status keeps an overload, so that it does not change with each probe.
	overloadShown = 30 * time.Second
)

// loadWatch finds out whether a task is busy when its probes fail. See docs/reference/health/overload.md.
type loadWatch struct {
	*supervisor
	c *Container

	reading sync.Mutex // guards meter, and keeps its readings in order
	meter   load.Meter

	mu         sync.Mutex
	gauge      load.Gauge
	overloadAt time.Time // when a probe last failed while the task answered clients
}

// around returns the healthcheck.Watch.Around of the probe with the monitor's ID id.
func (w *loadWatch) around(id string, s healthcheck.Settings) func(context.Context, time.Duration, func() healthcheck.Result) healthcheck.Result {
	return func(ctx context.Context, timeout time.Duration, attempt func() healthcheck.Result) healthcheck.Result {
		rec := w.c.record()
		if rec.TaskID == "" || !rec.Phase.Passed() || s.Action == healthcheck.None {
			return attempt()
		}
		result, examine := w.observe(id, timeout, attempt)
		symptom := load.SymptomOf(result)
		if ctx.Err() != nil {
			return result
		}
		if s.ReplaceAfter == 0 && !result.Passed() {
			result.Patience = w.patience(rec, id, result)
		}
		if !rec.Preset && symptom.NeedsEvidence() {
			w.bg.Go(func() { w.showOverload(symptom, examine(w.bg.ctx)) }) // only for the status, so the verdict does not wait
			return result
		}
		result.Busy = examine(ctx)
		w.showOverload(symptom, result.Busy)
		return result
	}
}

// patience returns the probe.Result.Patience of a failure.
func (w *loadWatch) patience(rec Record, id string, failure healthcheck.Result) (d time.Duration) {
	willFailOpen := rec.FailOpen && !w.backends.table.Availability(rec.ServiceName, rec.ID).Serves()
	if willFailOpen && failure.Phase != probe.PhaseConnect {
		d = load.Patience // it may still serve, and nothing else does
	}
	if !rec.Preset {
		return d
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(d, w.gauge.Patience(id, failure))
}

// observe makes an attempt. examine records what its result says about the task's load, and reports whether the task is just busy.
func (w *loadWatch) observe(id string, timeout time.Duration, attempt func() healthcheck.Result) (_ healthcheck.Result, examine func(context.Context) bool) {
	first := time.AfterFunc(min(timeout/3, slowAttempt), func() { w.read(w.bg.ctx, w.meter.Begin) })
	result := attempt()
	quick, symptom := first.Stop(), load.SymptomOf(result)
	return result, func(ctx context.Context) bool {
		busy := symptom.NeedsEvidence() && w.answersClients(ctx, quick)
		if ctx.Err() == nil {
			w.setLoad(id, result, busy)
		}
		return busy
	}
}

// answersClients reports whether the task has answered a client lately. quick means that the attempt had no first reading.
func (w *loadWatch) answersClients(ctx context.Context, quick bool) bool {
	if quick && w.read(ctx, w.meter.Begin) {
		return true
	}
	if quick && !loop.Sleep(ctx, readingGap) {
		return false
	}
	return w.read(ctx, w.meter.Add)
}

// read passes the task's sockets to the meter, and reports whether the task is answering.
func (w *loadWatch) read(ctx context.Context, add func(load.Reading)) bool {
	w.reading.Lock()
	defer w.reading.Unlock()
	if r, ok := w.readSockets(ctx, w.c); ok {
		add(r)
	} else if ctx.Err() == nil {
		w.meter.Miss(time.Now())
	}
	return w.meter.Answering(time.Now())
}

// readSockets samples the sockets of a task. Those of one in the host's network cannot be told from others.
func (s *supervisor) readSockets(ctx context.Context, c *Container) (_ load.Reading, ok bool) {
	rec := c.record()
	if rec.Host {
		return load.Reading{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	sample, err := s.probes.sampler.Sockets(ctx, rec.RuntimeID())
	if err != nil {
		s.log.with(rec).Debug("cannot read the sockets of task", "err", err) // it may have just ended
		return load.Reading{}, false
	}
	isClient := func(conn sockets.Conn) bool { return s.isClient(c, rec, conn) }
	return load.Reading{Sample: sample, At: time.Now(), Probes: c.probesOpened.Load(), IsClient: isClient}, true
}

// setLoad brings Record.Load up to date after a result.
func (w *loadWatch) setLoad(id string, result healthcheck.Result, answering bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gauge.Add(id, result, answering)
	rec, now := w.c.record(), w.gauge.Load()
	if !rec.Preset && now.Overloaded() {
		now = condition.Calm // nothing follows from it, so it is not worth a write
	}
	if now == rec.Load || rec.Phase.Stops() {
		return
	}
	w.records.updateAsync(w.c, func(r *Record) { r.Load = now })
	if rec.Preset {
		w.bg.Go(func() { w.backends.update(w.bg.ctx, w.c) })
	}
}

// showOverload brings Record.Overload up to date after the result of a probe.
func (w *loadWatch) showOverload(s load.Symptom, busy bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	rec, overload := w.c.record(), condition.NoOverload
	switch {
	case busy && s == load.NotRun:
		overload, w.overloadAt = condition.ProbeCannotRun, time.Now()
	case busy:
		overload, w.overloadAt = condition.ProbeTimesOut, time.Now()
	case s == load.Passed && time.Since(w.overloadAt) < overloadShown:
		return
	}
	if overload == rec.Overload || !rec.State.Live() {
		return
	}
	w.records.updateAsync(w.c, func(r *Record) { r.Overload = overload })
	if busy {
		w.log.with(rec).Warn("task overloaded: it fails its probe, but answers clients")
	}
}
