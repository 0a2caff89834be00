// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"time"

	"satld/healthcheck/internal/durations"
	"satld/healthcheck/internal/finding"
	"satld/healthcheck/internal/listening"
	"satld/healthcheck/taskhealth"
	"satld/internal/util/loop"
)

// This file lets a task become healthy that would under Docker's times, although satld probes it more often and more strictly.
//
// Rules: docs/reference/health/defaults.md, "Docker's times".

const (
	// MaxStart keeps sums with the time of a start from overflowing.
	MaxStart = 30 * 24 * time.Hour
	// slowFactor is how many times as long as its fastest pass a probe may take, if its timeout is a guess.
	slowFactor = 3
)

// DockerTimes are the times that Docker would use for a probe. The zero value allows nothing beyond the other rules.
type DockerTimes struct {
	Interval, Timeout, StartPeriod time.Duration
	Retries                        int // 0 if the user has set a start limit

	// First is the time until Docker's first probe, if an earlier pass needs a listener. Otherwise it is 0.
	First time.Duration
}

// DockerStart returns the latest time after the start of a task at which Docker would begin its last probe, if each
// failure takes so long. With a start period of 10 s and 3 retries 30 s apart, quick failures give 10 + 3 x 30 s.
func (r Rules) DockerStart(failure time.Duration) time.Duration {
	d := r.Docker
	if d.Retries == 0 {
		return 0
	}
	firstCounted := d.Interval
	if d.StartPeriod > 0 { // a probe may begin just before its end
		firstCounted = durations.Sum(d.StartPeriod, failure, max(d.Interval, r.StartInterval, DockerStartInterval))
	}
	return min(durations.Sum(firstCounted, durations.Times(d.Retries-1, durations.Sum(failure, d.Interval))), MaxStart)
}

// dockerWaits reports whether Docker would not fail the start with a probe that began when f did.
func (p *Probe) dockerWaits(f finding.Finding) bool {
	allowed := p.Rules.DockerStart(min(p.Start.slowestFailure, p.Rules.Docker.Timeout))
	return allowed > 0 && f.Start.Before(loop.Later(p.Started, p.Required.ExcusedUntil).Add(allowed))
}

// dockerFirst returns when Docker would run the first probe.
func (p *Probe) dockerFirst() time.Time { return p.Started.Add(p.Rules.Docker.First) }

// aheadOfDocker reports whether a task waits for its first pass at a time when Docker would not have probed it yet.
func (p *Probe) aheadOfDocker(at time.Time) bool {
	return p.Rules.Docker.First > 0 && p.InStart() && !p.Waived && at.Before(p.dockerFirst())
}

// isPremature reports whether a pass may come from the temporary server that initializes a database, which Docker would
// not have met. That server answers only on a unix socket or on the loopback. A worker never listens, and the sockets in
// the host's network are unknown, so such tasks become healthy when they would in Docker.
func (p *Probe) isPremature(f finding.Finding, sight taskhealth.Sight) bool {
	if !f.Passed() || !p.aheadOfDocker(f.Start) {
		return false
	}
	reachable, _ := listening.Reachable(sight.Servers, nil)
	return len(reachable) == 0
}

// LongestTimeout returns the longest that Timeout can be.
func (r Rules) LongestTimeout() time.Duration { return max(r.Timeout, r.Docker.Timeout) }

// Timeout returns how long the next probe may take outside a gate. A guessed timeout is Docker's until the first pass.
// Then it follows the fastest pass, which load cannot raise: a quick probe that begins to hang gets no extra time.
func (p *Probe) Timeout() time.Duration {
	longest := p.Rules.LongestTimeout()
	if p.InStart() {
		return longest
	}
	return min(max(p.Rules.Timeout, slowFactor*p.Run.FastestPass.Round(time.Millisecond)), longest)
}
