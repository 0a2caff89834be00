// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"slices"
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

// This file keeps the derived minutes for tasks that may be starting or recovering.
//
// Rules: docs/reference/health/defaults.md, "Time to recover".

const (
	// steadyErrors is how long a starting task must answer with errors until it counts as broken.
	steadyErrors = 30 * time.Second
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
	// A command may fail for any reason, so the task's behaviour decides. A database that recovers either listens, or has been restarted.
	return !p.Rules.Connects && !f.Dead
}

// vitals are what is remembered of a task's ports and processes.
type vitals struct {
	serving []int            // its processes when it passed and listened; nil until then
	readAt  time.Time        // of the last reading after a pass; zero once it has failed since
	failing taskhealth.Sight // at its last result, if that was a failure
}

// vitalsWanted returns when an attempt that begins now must read the task's vitals. That is not free.
func (w *Watched) vitalsWanted(now time.Time) (afterPass, afterFailure taskhealth.Look) {
	if !w.Rules.Guesses.ReplaceAfter {
		return afterPass, afterFailure
	}
	if !w.InStart() {
		afterFailure.At = taskhealth.Activity
	}
	if w.Rules.Connects {
		return afterPass, afterFailure
	}
	v := &w.vitals
	known := v.serving != nil
	if v.readAt.IsZero() || !known && now.Sub(v.readAt) >= portsInterval {
		afterPass.At = taskhealth.Vitals
	}
	if known {
		afterFailure.At = taskhealth.Vitals
	}
	return afterPass, afterFailure
}

// examine takes the vitals after a result, and reports whether the task's server is gone: at two failures in a row
// it has had no port, one of its processes has ended, and no new one has lasted from the first to the second.
func (v *vitals) examine(e Ended) (dead bool) {
	before, now := v.failing, e.Sight
	if e.Result.Passed() {
		v.failing = taskhealth.Sight{}
		if e.Attempt.AfterPass.At == taskhealth.Vitals {
			v.serving, v.readAt = nil, e.Result.End
		}
		if len(now.Servers) > 0 {
			v.serving = now.Processes
		}
		return false
	}
	v.failing, v.readAt = now, time.Time{}
	if len(before.Servers) > 0 || len(now.Servers) > 0 || len(before.Processes) == 0 || len(now.Processes) == 0 {
		return false
	}
	ended := func(pid int) bool { return !slices.Contains(now.Processes, pid) }
	succeeds := func(pid int) bool { return slices.Contains(before.Processes, pid) && !slices.Contains(v.serving, pid) }
	return slices.ContainsFunc(v.serving, ended) && !slices.ContainsFunc(now.Processes, succeeds)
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

// isBroken reports whether the task has lost the derived minutes, as of its last result.
func (p *Probe) isBroken(f finding.Finding) bool {
	if p.InStart() && !f.Unrunnable && f.End.Sub(p.broken.Since) < steadyErrors {
		return false
	}
	return p.broken.Count > 0 && p.broken.Count >= p.Rules.Retries
}

// replace ends the task if so many failures in a row are enough, as of its last result.
func (p *Probe) replace(f finding.Finding, failures int) {
	limit := max(p.Rules.ReplaceAfter, p.Rules.Retries)
	if p.Rules.Guesses.ReplaceAfter && p.isBroken(f) {
		limit = p.Rules.Retries
	}
	p.end(f, failures, limit)

	if f.Recovery == taskhealth.Idle && failures >= p.Rules.Retries && p.ReplaceReason == "" {
		p.end(f, failures, p.Rules.Retries)
		p.ReplaceReason += " (no recovery: it uses neither the CPU nor the disk)"
	}
}

// noteRecovery records the evidence of a failure. An idle task that begins to work gets its time back.
func (p *Probe) noteRecovery(f finding.Finding) {
	if p.Run.recovery == taskhealth.Idle && f.Recovery.Works() {
		p.ReplaceReason = ""
	}
	p.Run.recovery = f.Recovery
}
