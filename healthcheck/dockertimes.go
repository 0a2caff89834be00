// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"time"

	"satld/healthcheck/internal/judge"
)

// maxDockerFirst limits the wait for Docker's first probe, so that a worker with an interval of an hour holds up no deploy.
const maxDockerFirst = time.Minute

// dockerTimes returns Docker's times for the spec's probe. A stored spec does not say which values tighten has
// filled in, so each one that it would have chosen counts as unset.
func (spec Spec) dockerTimes(s Settings, l labelled) judge.DockerTimes {
	keepsDefaults := spec.Labels[LabelInherit] == inheritDocker
	applies := spec.Guesses.Times || keepsDefaults
	if !applies || s.Profile != Docker || spec.Container {
		return judge.DockerTimes{}
	}
	d := judge.DockerTimes{Interval: s.Interval, Timeout: s.Timeout, Retries: s.Retries, StartPeriod: s.StartPeriod}
	if d.StartPeriod == 0 {
		d.StartPeriod = spec.Guesses.ImageStart
	}
	tightened := spec.Guesses.Tightened || spec.TargetPort != 0
	if tightened && !keepsDefaults {
		bothUnset := s.Interval == PublishedInterval && s.Timeout == PublishedTimeout
		if bothUnset || s.Timeout == min(DefaultTimeout, s.Interval) {
			d.Timeout = DefaultTimeout
		}
		if s.Interval == PublishedInterval {
			d.Interval = DefaultInterval
		}
		if s.Retries == PublishedRetries && l.unroute == nil {
			d.Retries = DefaultRetries
		}
	}
	if s.StartLimit > 0 && !spec.Guesses.StartLimit {
		d.Retries = 0
	}
	// With a start period, Docker also probes after 5 s. The other kinds of probes are not Docker's.
	if spec.Guesses.Compose && d.StartPeriod == 0 && s.Kind == Exec && !s.FixedStart() {
		first := d.Interval
		if spec.hasOwnInterval() {
			first = s.Interval
		}
		d.First = min(first, cmp.Or(s.StartLimit, maxDockerFirst), maxDockerFirst)
	}
	return d
}

// hasOwnInterval reports whether the interval is known to be the user's. That of a published service may be a default.
func (spec Spec) hasOwnInterval() bool {
	inherits := spec.Labels[LabelInherit] != "" // the spec may have got it from the image, or from the defaults for that
	return spec.TargetPort == 0 && !spec.Guesses.Interval && !inherits
}
