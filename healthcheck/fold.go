// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/internal/judge"
)

// This file translates between the released types and those of package judge, which has the rules.

// Fold returns the health after one more result, by the rules of a single probe. started is when the container's
// main process started. NextProbe and Required are left to the caller.
func Fold(h Health, s Settings, started time.Time, r Result) Health {
	p := h.probe(s, started)
	h.Evidence = h.Evidence.with(r)
	return h.with(p.Judge(finding.OfCommand(r, s.Argv), p.Required))
}

// Expire returns the health of a container that has reached its start limit after a failed probe.
func Expire(h Health, s Settings) Health { return h.with(h.probe(s, time.Time{}).Expired()) }

// NextDelay returns the wait from the end of a probe to the next, or from the
// start of the main process to the first.
func NextDelay(h Health, s Settings) time.Duration { return h.probe(s, time.Time{}).Delay() }

// AttemptTimeout returns the timeout of a probe that begins at now.
func AttemptTimeout(h Health, s Settings, started, now time.Time) time.Duration {
	return h.probe(s, started).TimeoutAt(now)
}

// Timeout returns how long the next probe may take outside a gate.
func (h Health) Timeout(s Settings) time.Duration { return h.probe(s, time.Time{}).Timeout() }

// starting reports whether the container has never passed, under this daemon or an earlier one.
func (h Health) starting() bool { return h.probe(Settings{}, time.Time{}).InStart() }

// with returns the health that shows a probe's state.
func (h Health) with(p judge.Probe) Health {
	return Health{
		Status: Status(p.Status), Withdrawn: p.Withdrawn, Waived: p.Waived, ReplaceReason: p.ReplaceReason,
		FailingStreak: p.Failing.Count, FailingSince: p.Failing.Since, EverHealthy: p.EverHealthy, Log: p.Log,
		FirstProbe: p.Start.FirstProbe, StartBound: p.Start.Bound,
		Passes: p.Run.Passes, Dips: p.Run.Dips, FastestPass: p.Run.FastestPass,
		Required: Requirements(p.Required), Excused: p.Excused,
		NextProbe: h.NextProbe, DueSince: h.DueSince, Evidence: h.Evidence, state: p,
	}
}

// probe is the inverse of with. The exported fields count, because callers may have set them.
func (h Health) probe(s Settings, started time.Time) *judge.Probe {
	p := h.state
	p.Rules, p.Started = s.rules(), started
	p.Verdict = judge.Verdict{Status: judge.Status(h.Status), Withdrawn: h.Withdrawn, Waived: h.Waived, ReplaceReason: h.ReplaceReason}
	p.Failing, p.EverHealthy, p.Log = judge.Streak{Count: h.FailingStreak, Since: h.FailingSince}, h.EverHealthy, h.Log
	p.Start.FirstProbe, p.Start.Bound = h.FirstProbe, h.StartBound
	p.Run.Passes, p.Run.Dips, p.Run.FastestPass = h.Passes, h.Dips, h.FastestPass
	p.Required, p.Excused = judge.Requirements(h.Required), h.Excused
	if runs := h.Evidence.ProbeSequence; len(runs) > 0 {
		p.Start.Gate.Outcome, p.Start.Gate.Repeats = runs[len(runs)-1].Result, runs[len(runs)-1].Count
	}
	return &p
}

// rules returns the settings that decide a verdict.
func (s Settings) rules() judge.Rules {
	return judge.Rules{
		Spec: judge.Spec{
			Interval: s.Interval, Timeout: s.Timeout, Retries: s.Retries, StartPeriod: s.StartPeriod, StartInterval: s.StartInterval,
		},
		Profile: judge.Profile{
			First: s.First, FixedRate: s.FixedRate, StartByPeriod: s.StartByPeriod, StartLimit: s.StartLimit, Gate: s.Profile == Gate,
			ReplaceAfter: s.ReplaceAfter, ReturnAfter: s.ReturnAfter, KeepsRunning: s.Action != Replace, KeepsTraffic: s.Action == None,
			Readiness: s.Readiness, Connects: s.Kind.Connects(),
			FixedStart: s.ownStartInterval || s.First != 0 || s.Profile != Docker,
		},
		Preset: judge.Preset{Guesses: s.guesses, Docker: s.docker},
	}
}
