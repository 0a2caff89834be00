// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"satld/api/satl"
	"satld/healthcheck/probe"
	"satld/internal/util/loop"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// trial is one run of satl health try.
type trial struct {
	step    schedule.Step
	m       *machine
	service *service
	begun   time.Time
	before  map[*process]int // the lengths of their trials

	satl.Trial
	err error
}

// try plays schedule.Try; the caller holds the lock. The next steps follow at once, so that their faults meet it.
func (w *world) try(m *machine, step schedule.Step) {
	s := w.serviceNamed(step.Service)
	if s == nil || !m.awake() {
		w.logf("  not sent")
		return
	}
	t, o, spec := trial{step: step, m: m, service: s, begun: time.Now(), before: map[*process]int{}}, m.daemon.operator(), s.spec
	for _, p := range s.processes {
		t.before[p] = len(p.trials)
	}
	w.faults.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), operator.TrialLimit+tick)
		defer cancel()
		t.Trial, t.err = o.Try(ctx, step.Service, spec)
		if w.locked(t.check); t.err != nil {
			return
		}
		ctx, cancel = context.WithTimeout(context.Background(), patience)
		defer cancel()
		if counted, err := o.CountedTrials(ctx, step.Service); err != nil {
			w.logf("  health after %v: %v", step, err)
		} else if counted != nil {
			w.locked(func() { w.broken(sim.Tried, "%v counts for the health of %v", step, counted) })
		}
	})
}

// check judges the answer.
func (t *trial) check() {
	w, s := t.m.w, t.service
	if t.err != nil {
		w.logf("  %v: %v", t.step, t.err)
	}
	if !t.m.awake() || t.m.asleep.After(t.begun) {
		return
	}
	// A new manager loads the store first.
	manages := t.m.manages() && !t.m.unmanaged.After(t.begun.Add(-reconnection))
	if _, refused := errors.AsType[*operator.Refusal](t.err); t.err != nil && (!refused || manages && !operator.NothingToTry(t.err)) {
		w.broken(sim.Tried, "%v fails after %v: %v", t.step, time.Since(t.begun), t.err)
	}
	if s.removing { // the answer may be about a later service of that name
		return
	}
	var probed []*process
	for _, task := range t.Tasks {
		if task.Error != "" {
			w.logf("  %v: %s is not probed: %s", t.step, task.Name, task.Error)
			continue
		}
		i := slices.IndexFunc(s.processes, func(p *process) bool {
			return p.taskID == task.ID && len(task.Probes) == 1 && slices.Contains(p.trials[t.before[p]:], task.Probes[0].Passed)
		})
		if i < 0 {
			w.broken(sim.Tried, "%v: %s has not answered %+v", t.step, task.Name, task.Probes)
			return
		}
		probed = append(probed, s.processes[i])
		w.logf("  %v: %s has %q", t.step, task.Name, task.Probes[0].Output)
	}
	w.readSpecs() // for an order to stop that has only just been given
	for _, p := range s.running() {
		if manages && t.reaches(p) && !slices.Contains(probed, p) {
			w.broken(sim.Tried, "%v leaves out %v", t.step, p)
		}
	}
}

// reaches reports whether the manager must know a process, and could ask its node. Without a leader, that
// goes for the nodes that were ready when it last had one.
func (t *trial) reaches(p *process) bool {
	known := t.begun
	if t.m.unled.After(known.Add(-reconnection)) {
		known = t.m.unledSince
	}
	ready := !p.m.unled.After(known.Add(-reconnection)) || p.m.unledSince.Equal(t.m.unledSince) && !t.m.led.After(known) && !p.m.spec.down
	return ready && p.started.Before(known.Add(-recovery)) && p.ordered.IsZero() && p.signalled.IsZero() &&
		t.m.inTouch(p.m, time.Since(t.begun)+reconnection)
}

// trialProbe passes only if the task's own probes fail, so a result that counts would move traffic the wrong way.
type trialProbe struct {
	id string
	m  *machine
}

func (f trialProbe) Attempt(ctx context.Context, o probe.Order) probe.Result {
	o.Started()
	r, takes := probe.Result{Start: time.Now(), Output: fmt.Sprint("HTTP ", operator.TrialPasses), By: probe.Application}, time.Millisecond
	f.m.w.locked(func() {
		p := f.m.processes[f.id]
		if within(0, p.timesOutUntil()) {
			r.ExitCode, r.Output, r.By, takes = -1, "no answer", probe.Nothing, o.Timeout
		} else if p.answers() {
			r.ExitCode, r.Output = 1, fmt.Sprint("HTTP ", operator.TrialFails)
		}
		p.trials = append(p.trials, r.Passed())
	})
	loop.Sleep(ctx, takes)
	r.End = time.Now()
	return r
}
