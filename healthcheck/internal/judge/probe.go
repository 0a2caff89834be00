// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

// Streak counts failures in a row.
type Streak struct {
	Count int
	Since time.Time // when the first one began
}

func (s *Streak) add(f finding.Finding) {
	if s.Count++; s.Count == 1 {
		s.Since = f.Start
	}
}

// Verdict is what the results of one probe mean for its task.
type Verdict struct {
	Status        taskhealth.Status
	Withdrawn     bool   // it gets no traffic until it passes
	Waived        bool   // it has never passed, but gets traffic, because its probe is only a guess
	ReplaceReason string // why it has to be replaced, or ""
}

// Probe is the state of one probe. It is a value: nothing changes what its slices refer to.
type Probe struct {
	Rules   Rules
	Started time.Time // when the main process started

	Verdict
	Failing     Streak // the failures that count
	EverHealthy bool
	Log         []probe.Result // the last MaxLog results, oldest first

	Start Start
	Run   Run

	Required taskhealth.Requirements // at the last result
	Excused  bool                    // that was a failure during or shortly after the outage of a required service
	broken   Streak                  // the failures that no start or recovery explains
}

// InStart reports whether the task has never passed, under this daemon or an earlier one.
func (p *Probe) InStart() bool { return !p.EverHealthy && !p.Start.Proved }

// judge takes one more result.
func (p *Probe) judge(f finding.Finding, required taskhealth.Requirements) {
	p.Required = required
	if f.Control {
		p.judgeControl(f)
		return
	}
	p.Excused = !f.Passed() && f.Start.Before(required.ExcusedUntil)
	p.log(f)
	p.measure(f)
	p.noteBroken(f)
	p.revokeWaiver()
	if p.InStart() {
		p.judgeStart(f)
	} else {
		p.judgeRunning(f)
	}
}

// measure records what the times of later probes depend on.
func (p *Probe) measure(f finding.Finding) {
	if p.Start.FirstProbe.IsZero() {
		p.Start.FirstProbe = f.Start
	}
	p.Start.periodOver = p.Rules.StartByPeriod && f.End.Sub(p.Started) >= p.Rules.StartPeriod
	switch {
	case !f.Passed():
		p.Start.slowestFailure = max(p.Start.slowestFailure, f.Took())
	case p.Run.FastestPass == 0 || f.Took() < p.Run.FastestPass:
		p.Run.FastestPass = max(f.Took(), time.Nanosecond)
	}
}

// last returns the last result. There must be one.
func (p *Probe) last() probe.Result { return p.Log[len(p.Log)-1] }

// Delay returns the wait from the end of a probe to the next, or from the start of the main process to the first.
func (p *Probe) Delay() time.Duration {
	wait, fixedRate := p.interval(), p.Rules.FixedRate
	switch {
	case p.inGate():
		wait, fixedRate = GateInterval, true
	case p.Start.periodOver, p.Waived:
		wait = p.Rules.Interval
	case !p.EverHealthy && len(p.Log) == 0 && p.Rules.First != 0:
		return p.Rules.First
	}
	if fixedRate && len(p.Log) > 0 {
		return max(wait-p.last().End.Sub(p.last().Start), 0)
	}
	return max(wait, MinWait)
}

// TimeoutAt returns the timeout of a probe that begins at a time.
func (p *Probe) TimeoutAt(now time.Time) time.Duration {
	if p.inGate() {
		return min(GateTimeout, max(p.startBound().Sub(now), GateMinTimeout))
	}
	return p.Timeout()
}
