// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"slices"
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/taskhealth"
)

// MaxDips is how many dips of a probe are kept.
const MaxDips = 8

// Run is what the rules for a task that has passed remember.
type Run struct {
	Passes      int           // in a row, while it is still withdrawn
	Dips        []time.Time   // when the last MaxDips streaks began that ended with a pass
	FastestPass time.Duration // 0 if that is not known

	counted  Streak              // the failures of the streak since the last excuse
	recovery taskhealth.Recovery // at its last result, if that was a failure
}

// judgeRunning judges a result of a task that has passed before.
func (p *Probe) judgeRunning(f finding.Finding) {
	if f.Passed() || f.Busy { // policy: see weigh
		p.countPass()
	} else {
		p.countFailure(f)
	}
}

// countPass adds to the specification that a withdrawn task may need several passes.
func (p *Probe) countPass() {
	r := &p.Run
	if p.EverHealthy && p.Failing.Count > 0 {
		r.Dips = append(slices.Clip(r.Dips[max(0, len(r.Dips)-MaxDips+1):]), p.Failing.Since)
	}
	staysOut := p.Withdrawn && r.Passes+1 < p.Rules.ReturnAfter
	p.pass()
	r.counted, r.recovery = Streak{}, ""
	if staysOut {
		p.Status, p.Withdrawn = taskhealth.Unhealthy, true
		r.Passes++
	} else {
		r.Passes = 0
	}
}

// countFailure adds to the specification what postpones a replacement. Nothing here postpones a withdrawal.
func (p *Probe) countFailure(f finding.Finding) {
	p.fail(f)
	p.noteRecovery(f)
	p.Run.Passes = 0
	counted, excusedUntil := &p.Run.counted, p.Required.ExcusedUntil
	if p.Excused || counted.Count > 0 && counted.Since.Before(excusedUntil) {
		*counted, p.ReplaceReason = Streak{}, ""
	}
	if p.Excused {
		return
	}
	counted.add(f)
	switch {
	case f.Patience > 0 && f.End.Sub(counted.Since) < f.Patience: // see weigh
		p.ReplaceReason = ""
	case p.Required.Patient(counted.Since, f.End), p.Rules.KeepsRunning:
	case excusedUntil.IsZero():
		p.replace(f, p.Failing.Count)
	default:
		p.replace(f, counted.Count)
	}
}

// reprieves reports whether the last result lifts a replacement that is no longer asked for, or that an earlier daemon has asked for.
func (p *Probe) reprieves() bool {
	patient := len(p.Log) > 0 && p.last().Patience > 0
	return p.Status == taskhealth.Healthy || p.Run.Passes > 0 || p.Excused || patient || p.Run.recovery.Works()
}
