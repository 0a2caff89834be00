// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"cmp"
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/activity"
)

// This file tells a recovery from a hang: a recovery uses the CPU or the disk, or waits for them.
//
// Rules: docs/reference/health/defaults.md, "Time to recover".

// How long a failing task may rest until it counts as idle. With a probe that times out every 8 s, the first
// sample is from the first failure, and the fourth failure, 24 s later, ends the wait.
const (
	// hangRest applies if the probe gets no answer, or 503. It ends before a late probe does, and so adds no wait.
	hangRest = 20 * time.Second
	// errorRest applies to other failures of a command. That is how a database fails while it recovers.
	errorRest = 45 * time.Second
)

// effort is what the samples after the failures of a streak have shown.
type effort struct {
	last  activity.Sample
	sign  taskhealth.Recovery // the last sign of a recovery, or ""
	since time.Time           // of the sample with that sign, or else of the first one
}

// weigh takes the sight after a result. listened is whether the task had a port when it passed.
func (e *effort) weigh(f finding.Finding, sight taskhealth.Sight, listened bool) taskhealth.Recovery {
	before, now := e.last, sight.Activity
	if f.Passed() || f.Phase == probe.PhaseSetup || now.At.IsZero() {
		*e = effort{}
		return taskhealth.Unreadable
	}
	e.last = now
	hangs := f.Symptom.Silent() || f.Reply == finding.Unavailable
	switch {
	case before.At.IsZero():
		e.since = now.At
	case now.UsesCPU(before):
		e.sign, e.since = taskhealth.UsesCPU, now.At
	case now.UsesDisk(before):
		e.sign, e.since = taskhealth.UsesDisk, now.At
	case hangs:
		return e.after(hangRest)
	// A wait for asynchronous I/O shows in no sample. MariaDB recovers with that, and listens only afterwards.
	case sight.Reading != taskhealth.Read:
		e.sign, e.since = taskhealth.Unreadable, now.At
	case listened && len(sight.Servers) == 0:
		e.sign, e.since = taskhealth.ClosedPort, now.At
	}
	return e.after(errorRest)
}

// after returns the evidence as of the last sample, for a task that may rest so long.
func (e *effort) after(rest time.Duration) taskhealth.Recovery {
	if e.last.At.Sub(e.since) >= rest {
		return taskhealth.Idle
	}
	return cmp.Or(e.sign, taskhealth.Undecided)
}

// Recovering returns why an unhealthy task has not been replaced after its retries, if that is its time to recover. Otherwise it returns "".
func (p *Probe) Recovering() taskhealth.Recovery {
	waits := p.Status == taskhealth.Unhealthy && p.ReplaceReason == "" && !p.InStart()
	otherReason := p.Excused || p.broken.Count > 0 || p.Run.recovery == taskhealth.Idle
	if !p.Rules.Guesses.ReplaceAfter || !waits || otherReason {
		return ""
	}
	return cmp.Or(p.Run.recovery, taskhealth.Unreadable) // a stuck probe has no sample
}
