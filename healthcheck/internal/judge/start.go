// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"fmt"
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/internal/words"
	"satld/healthcheck/taskhealth"
	"satld/internal/util/loop"
)

// Start is what the rules for a task that has never passed remember.
type Start struct {
	Proved     bool      // it has passed under an earlier daemon, so these rules do not apply
	FirstProbe time.Time // when the first probe began; zero before
	Bound      time.Time // when the start fails unless a probe passes before; zero without a limit
	Gate       Gate

	periodOver     bool // StartPeriod has passed, and StartInterval no longer applies
	slowestFailure time.Duration
	unrunnable     int // results in a row whose program could not be run
}

// judgeStart applies the first rule that fits to a task that has never passed.
func (p *Probe) judgeStart(f finding.Finding) {
	p.Start.Gate.note(f)
	if p.Start.unrunnable++; !f.Unrunnable {
		p.Start.unrunnable = 0
	}
	switch {
	case p.Start.Gate.failed: // profile gate: no later pass counts
	case f.Premature: // Compose
		p.Failing = Streak{}
	case f.Passed(): // the specification
		p.pass()
		p.Start.Bound, p.Run.counted = time.Time{}, Streak{}
	case p.Excused: // required services
		p.Failing, p.Start.Bound = Streak{}, time.Time{}
	case p.Rules.Guesses.Probe.Optional(): // policy
		p.Waived, p.Start.Bound = p.waives(f), time.Time{}
	case p.inStartPeriod(f): // the specification
	case p.dockerWaits(f) && p.startLimited(): // policy: the limit must not end the start before the next probe
		p.Start.Bound = loop.Later(p.startBound(), f.End.Add(p.Rules.StartInterval).Add(DockerInterval))
	case p.dockerWaits(f) && p.Failing.Count+1 >= p.Rules.Retries: // policy: the last retry is kept for Docker's
	case p.startLimited(): // the profiles
		p.judgeByLimit(f)
	default: // the specification
		p.countFailure(f)
	}
}

// startLimited reports whether the start is judged by a time limit instead of by the number of failures.
func (p *Probe) startLimited() bool {
	return p.ReplaceReason == "" && !p.Rules.KeepsTraffic && (p.Rules.Gate || p.Rules.StartLimit > 0)
}

// startBound returns when the time limit on the start ends. It begins again after an excuse.
func (p *Probe) startBound() time.Time {
	if p.Rules.Gate {
		return loop.Later(p.Started, p.Required.ExcusedUntil).Add(GateBound)
	}
	return loop.Later(p.Start.FirstProbe, p.Required.ExcusedUntil).Add(p.Rules.StartLimit)
}

func (p *Probe) judgeByLimit(f finding.Finding) {
	p.Start.Bound = p.startBound()
	switch {
	case p.Required.Patient(loop.Later(p.Start.FirstProbe, p.Required.ExcusedUntil), f.End):
	case p.Rules.Guesses.StartLimit && p.isBroken(f):
		p.failStart(fmt.Sprintf("%d probes in a row got an error that no slow start explains, %s", p.broken.Count, words.LastProbe(f.Result)))
	case !p.Start.Bound.After(f.End):
		p.expire()
	default:
		p.Start.Gate.controlDue = p.needsControl(f)
	}
}

// expire fails a start that has reached Start.Bound without a pass. At least one probe must have failed.
func (p *Probe) expire() {
	last := words.LastProbe(p.last())
	if p.inGate() {
		p.failStart(fmt.Sprintf("health gate not passed within %v, %s", GateBound, last))
		p.Start.Gate.failed = true
	} else {
		p.failStart(fmt.Sprintf("no probe passed within %v of the first one, %s", p.Rules.StartLimit, last))
	}
}

func (p *Probe) failStart(why string) {
	p.Status, p.Withdrawn, p.ReplaceReason = taskhealth.Unhealthy, true, "unhealthy: "+why
	p.Start.Bound, p.Start.Gate.controlDue = time.Time{}, false
}
