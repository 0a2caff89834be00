// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/probe"
	"satld/internal/model/taskhealth"
	"satld/internal/util/loop"
)

// This file keeps the preset's minutes for tasks that may be starting or recovering.
//
// Rules: docs/reference/health/preset.md, "Time to recover".

const (
	// steadyErrors is how long a starting task must answer with errors until it counts as broken.
	steadyErrors = 30 * time.Second
	// An idle task uses less than 1/idleShare of a CPU. A supervisor or a loop around sleep(1) stays below that.
	idleShare = 500
	// portsInterval is the time between two looks at the ports of a task that passes, until it listens.
	portsInterval = time.Minute
)

// mayBeStarting reports whether a slow start explains a failure before the first pass.
func mayBeStarting(f finding.Finding) bool {
	return !f.Unrunnable && f.Reply != finding.ClientError && f.Reply != finding.ServerError
}

// mayBeRecovering reports whether a recovery explains the failure of a task that has passed before.
func (p *Probe) mayBeRecovering(f finding.Finding) bool {
	switch {
	case f.Reply != finding.NoReply:
		return f.Reply == finding.Unavailable
	case f.Phase == probe.PhaseSetup:
		return true // this says nothing about the task
	}
	// A command may fail for any reason, so the task's behaviour decides. Some databases listen while they recover, and the others work.
	return !p.Rules.Connects && !f.Dead
}

// vitals are what is remembered of a task's behaviour.
type vitals struct {
	listened bool              // while it passed
	last     taskhealth.Vitals // at the end of an attempt
}

// watchesVitals reports whether a rule depends on them. Reading them is not free.
func (w *Watched) watchesVitals() bool { return w.Rules.Guesses.ReplaceAfter && !w.Rules.Connects }

// vitalsWanted returns when an attempt that begins now must read the task's vitals.
func (w *Watched) vitalsWanted(now time.Time) (r Readings) {
	if w.watchesVitals() {
		r.Before = w.vitals.listened && w.vitals.last.Listens == taskhealth.Closed
		r.AfterFailure = w.vitals.listened
		r.AfterPass = !w.vitals.listened && now.Sub(w.vitals.last.At) >= portsInterval
	}
	return r
}

// examine reports whether a task that once listened has neither done so nor worked since its last probe. The time of
// the probes themselves is left out, because their commands count as the task's processes.
func (w *Watched) examine(e Ended) (dead bool) {
	v, last := &w.vitals, w.vitals.last
	if e.Result.Passed() {
		v.listened = v.listened || e.After.Listens == taskhealth.Listens
		v.last = taskhealth.Vitals{At: loop.Later(last.At, e.After.At)}
		return false
	}
	if !v.listened {
		return false
	}
	v.last = e.After
	closed := last.Listens == taskhealth.Closed && e.Before.Listens == taskhealth.Closed && e.After.Listens == taskhealth.Closed
	return closed && idle(last, e.Before)
}

// idle reports whether two readings show that a task has done no work between them.
func idle(from, to taskhealth.Vitals) bool {
	measured := from.CPU > 0 && to.CPU >= from.CPU
	return measured && to.CPU-from.CPU < to.At.Sub(from.At)/idleShare && to.DiskIO == from.DiskIO
}

// noteBroken counts the failures in a row that no start or recovery explains.
func (p *Probe) noteBroken(f finding.Finding) {
	var broken bool
	switch guesses := p.Rules.Guesses; {
	case f.Passed(), f.Busy, p.Excused:
	case !guesses.StartLimit && !guesses.ReplaceAfter:
	case p.InStart():
		broken = !mayBeStarting(f)
	default:
		broken = !p.mayBeRecovering(f)
	}
	if broken {
		p.broken.add(f)
	} else {
		p.broken = Streak{}
	}
}

// isBroken reports whether the task has lost the preset's minutes, as of its last result.
func (p *Probe) isBroken(f finding.Finding) bool {
	if p.InStart() && !f.Unrunnable && f.End.Sub(p.broken.Since) < steadyErrors {
		return false
	}
	return p.broken.Count > 0 && p.broken.Count >= p.Rules.Retries
}

// replaceAfter returns how many failures in a row replace the task, as of its last result.
func (p *Probe) replaceAfter(f finding.Finding) int {
	if p.Rules.Guesses.ReplaceAfter && p.isBroken(f) {
		return p.Rules.Retries
	}
	return max(p.Rules.ReplaceAfter, p.Rules.Retries)
}
