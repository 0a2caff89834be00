// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"fmt"
	"slices"
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/internal/words"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/util/loop"
)

// This file has the specification's rules, in its words. judgeStart and judgeRunning put the additions around them.

// MaxLog is the length of the log: "State.Health.Log keeps the last 5 results".
const MaxLog = 5

func (p *Probe) log(f finding.Finding) {
	p.Log = slices.Concat(p.Log[max(0, len(p.Log)-MaxLog+1):], []probe.Result{f.Result})
}

// interval: "The first probe runs one interval after the container starts, never at t = 0", and "while the container
// has never yet been healthy, SatL probes on min(interval, 5 s)", which is the default of StartInterval.
func (p *Probe) interval() time.Duration {
	if !p.EverHealthy {
		return p.Rules.StartInterval
	}
	return p.Rules.Interval
}

// pass: "A single success resets the streak and makes it healthy immediately."
func (p *Probe) pass() {
	p.Verdict, p.Failing, p.EverHealthy = Verdict{Status: taskhealth.Healthy}, Streak{}, true
}

// inStartPeriod: "Failures are ignored while the status is starting and the probe began inside StartPeriod. Once a
// container has been healthy once, StartPeriod no longer protects it." It begins again after an excuse.
func (p *Probe) inStartPeriod(f finding.Finding) bool {
	return p.InStart() && f.Start.Sub(loop.Later(p.Started, p.Required.ExcusedUntil)) < p.Rules.StartPeriod
}

// fail: "Retries consecutive failures make it unhealthy", which "takes a dead backend out of the traffic".
func (p *Probe) fail(f finding.Finding) {
	p.Failing.add(f)
	if p.Failing.Count >= p.Rules.Retries {
		p.Status, p.Withdrawn = taskhealth.Unhealthy, !p.Rules.KeepsTraffic
	}
}

// end: "Retries consecutive failures outside the start period end the task", which is "reported FAILED with the streak
// and the last probe's exit code". Without additions, failures is the streak and limit is Retries.
func (p *Probe) end(f finding.Finding, failures, limit int) {
	if failures >= limit && p.ReplaceReason == "" {
		p.ReplaceReason = fmt.Sprintf("unhealthy: %s probes failed, %s", words.Tally(failures, limit), words.LastProbe(f.Result))
	}
}
