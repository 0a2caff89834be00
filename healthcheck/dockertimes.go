// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"time"

	"satld/internal/util/loop"
)

// This file lets a task become healthy that would under Docker's times, although satld probes it more often and more strictly.
//
// Rules: docs/reference/health/preset.md, "Docker's times".

// slowFactor is how many times as long as its fastest pass a probe may take, if its timeout is a guess.
const slowFactor = 3

// dockerTimes are the times that Docker would use for a probe. The zero value allows nothing beyond the Settings.
type dockerTimes struct {
	interval, timeout, startPeriod time.Duration
	retries                        int // 0 if the user has set a start limit
}

// dockerTimes returns Docker's times for the spec's probe. A stored spec does not say which values tighten has
// filled in, so each one that it would have chosen counts as unset.
func (spec Spec) dockerTimes(s Settings, l labelled) dockerTimes {
	keepsDefaults := spec.Labels[LabelInherit] == inheritDocker
	applies := spec.Guesses.Times || keepsDefaults
	if !applies || s.Profile != Docker || spec.Container {
		return dockerTimes{}
	}
	d := dockerTimes{interval: s.Interval, timeout: s.Timeout, retries: s.Retries, startPeriod: s.StartPeriod}
	if d.startPeriod == 0 {
		d.startPeriod = spec.Guesses.ImageStart
	}
	tightened := spec.Guesses.Tightened || spec.TargetPort != 0
	if tightened && !keepsDefaults {
		bothUnset := s.Interval == PublishedInterval && s.Timeout == PublishedTimeout
		if bothUnset || s.Timeout == min(DefaultTimeout, s.Interval) {
			d.timeout = DefaultTimeout
		}
		if s.Interval == PublishedInterval {
			d.interval = DefaultInterval
		}
		if s.Retries == PublishedRetries && l.unroute == nil {
			d.retries = DefaultRetries
		}
	}
	if s.StartLimit > 0 && !spec.Guesses.StartLimit {
		d.retries = 0
	}
	return d
}

// dockerStart returns the latest time after the start of a task at which Docker would begin its last probe, if each
// failure takes so long. With a start period of 10 s and 3 retries 30 s apart, quick failures give 10 + 3 x 30 s.
func (s Settings) dockerStart(failure time.Duration) time.Duration {
	d := s.docker
	if d.retries == 0 {
		return 0
	}
	firstCounted := d.interval
	if d.startPeriod > 0 { // a probe may begin just before its end
		firstCounted = sum(d.startPeriod, failure, max(d.interval, s.StartInterval, DefaultStartInterval))
	}
	return min(sum(firstCounted, times(d.retries-1, sum(failure, d.interval))), maxStartTimeout)
}

// dockerGivesUp returns the time before which no probe begins that fails a task's start.
func (h Health) dockerGivesUp(s Settings, started time.Time) time.Time {
	allowed := s.dockerStart(min(h.slowestFailure, s.docker.timeout))
	if allowed == 0 {
		return time.Time{}
	}
	return loop.Later(started, h.Required.ExcusedUntil).Add(allowed)
}

// Timeout returns how long the next probe may take outside a gate. A guessed timeout is Docker's until the first pass.
// Then it follows the fastest pass, which load cannot raise: a quick probe that begins to hang gets no extra time.
func (h Health) Timeout(s Settings) time.Duration {
	longest := s.longestTimeout()
	if h.starting() {
		return longest
	}
	return min(max(s.Timeout, slowFactor*h.FastestPass.Round(time.Millisecond)), longest)
}

func (s Settings) longestTimeout() time.Duration { return max(s.Timeout, s.docker.timeout) }

// measure records how long a probe has taken.
func (h *Health) measure(r Result) {
	took := r.End.Sub(r.Start)
	switch {
	case !r.Passed():
		h.slowestFailure = max(h.slowestFailure, took)
	case h.FastestPass == 0 || took < h.FastestPass:
		h.FastestPass = max(took, time.Nanosecond)
	}
}
