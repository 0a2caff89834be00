// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/probe"
)

// Timings of the profiles automatic and manual. See docs/reference/health/profiles.md.
const (
	AutomaticFirst    = 10 * time.Second // default wait before the first probe
	AutomaticTimeout  = 5 * time.Second  // default timeout
	AutomaticInterval = 10 * time.Second // or the timeout, if that is longer
	// AutomaticUnroute is how many failures in a row stop traffic.
	AutomaticUnroute = 5
	// AutomaticReplace is how long a task fails until it is replaced, in no fewer
	// than AutomaticUnroute failures.
	AutomaticReplace = 5 * time.Minute
	// AutomaticStart is the time from the first probe to the latest first pass.
	AutomaticStart = 10 * time.Minute

	minTimeout, maxTimeout = time.Second, time.Minute
	maxFirst               = 10 * time.Minute
)

// Timings of the profile gate. See docs/reference/health/profiles.md, "Gate".
const (
	// GateInterval is the time from the beginning of a probe to the next.
	GateInterval = judge.GateInterval
	// GateBound is the time from the main process's start to the latest first pass.
	GateBound = judge.GateBound
	// GateTimeout is how long a probe waits for a response. Near the bound it
	// waits only for the time left, but never less than GateMinTimeout.
	GateTimeout    = judge.GateTimeout
	GateMinTimeout = judge.GateMinTimeout
)

// defaultPass is what passes an HTTP probe in every profile but gate.
var defaultPass = probe.Codes{{Low: 200, High: 399}}

// settings returns the settings that the labels and a valid healthcheck ask
// for. argv is the healthcheck's command, if the labels name no probe.
func (l labelled) settings(hc *container.HealthConfig, argv []string) (Settings, error) {
	s := Settings{
		Argv: argv, Profile: l.profile, Kind: l.kind, Action: l.action,
		Path: l.path, Port: l.port, Pass: l.pass, Header: l.header,
		Body: l.body, Service: l.service, TLS: l.tlsSettings(),
	}
	if s.Kind.isHTTP() && s.Pass == nil {
		if s.Pass = defaultPass; l.profile == Gate {
			s.Pass = probe.GatePass
		}
	}
	var err error
	switch l.profile {
	case Automatic, Manual, Off:
		err = l.automatic(&s, hc)
	case Gate:
		err = l.gate(&s, hc)
	default:
		err = l.docker(&s, hc)
	}
	return s, err
}

// docker applies the profile docker.
func (l labelled) docker(s *Settings, hc *container.HealthConfig) error {
	s.fill(hc)
	if l.first != nil {
		if s.First = *l.first; s.First == 0 {
			return fieldError(labelFirst, "must be at least %v in profile %v", MinDuration, l.profile)
		}
	}
	if s.StartLimit = l.startLimit; s.StartLimit != 0 && hc.StartPeriod != 0 {
		return fieldError(labelStartLimit, "contradicts StartPeriod: failures are not counted until the limit")
	}
	return l.thresholds(s, hc, 1)
}

// gate applies the profile gate: its own rules until the first pass, those of
// profile docker after it.
func (l labelled) gate(s *Settings, hc *container.HealthConfig) error {
	switch {
	case l.action == None:
		return fieldError(labelAction, "is none, which contradicts profile gate")
	case l.first != nil:
		return fieldError(labelFirst, "contradicts profile gate, which probes after %v", GateInterval)
	case l.startLimit != 0:
		return fieldError(labelStartLimit, "contradicts profile gate, which has a limit of %v", GateBound)
	case hc.StartPeriod != 0:
		return fieldError("StartPeriod", "contradicts profile gate, which has a limit of %v", GateBound)
	case hc.StartInterval != 0:
		return fieldError("StartInterval", "contradicts profile gate, which probes every %v", GateInterval)
	}
	s.fill(hc)
	s.StartInterval = GateInterval
	return l.thresholds(s, hc, 1)
}

// automatic applies the profiles automatic and manual, and what remains of a
// probe in profile off.
func (l labelled) automatic(s *Settings, hc *container.HealthConfig) error {
	for _, fixed := range []struct {
		field string
		set   bool
		why   string
	}{
		{"Interval", hc.Interval != 0, fmt.Sprintf("it is %v, or the timeout if that is longer", AutomaticInterval)},
		{"StartInterval", hc.StartInterval != 0, "there is one interval"},
		{"StartPeriod", hc.StartPeriod != 0, "use " + labelStartLimit},
		{"Retries", hc.Retries != 0, "use " + labelUnroute + " and " + labelReplace},
	} {
		if fixed.set {
			return fieldError(fixed.field, "cannot be set in profile %v: %s", l.profile, fixed.why)
		}
	}
	s.Timeout = cmp.Or(hc.Timeout, AutomaticTimeout)
	if s.Timeout < minTimeout || s.Timeout > maxTimeout {
		return fieldError("Timeout", "must be %v to %v in profile %v, not %s", minTimeout, maxTimeout, l.profile, ascii(s.Timeout))
	}
	s.First = AutomaticFirst
	if l.first != nil {
		if s.First = *l.first; s.First > maxFirst {
			return fieldError(labelFirst, "must be 0s to %v in profile %v, not %s", maxFirst, l.profile, ascii(s.First))
		}
		s.First = max(s.First, AtOnce)
	}
	s.Interval = max(AutomaticInterval, s.Timeout)
	s.StartInterval = s.Interval
	s.FixedRate = true
	s.Retries = AutomaticUnroute
	s.StartLimit = cmp.Or(l.startLimit, AutomaticStart)
	s.ReplaceAfter = threshold{cover: AutomaticReplace}.count(s.Interval, AutomaticUnroute)
	return l.thresholds(s, hc, AutomaticUnroute)
}

// thresholds applies unroute-after and replace-after. If replace-after is a time, it
// means no fewer than minimum failures.
func (l labelled) thresholds(s *Settings, hc *container.HealthConfig, minimum int) error {
	if s.ReturnAfter = l.returnAfter; l.returnAfter != 0 && l.action == None {
		return fieldError(labelReturn, "contradicts %s=%v, which withdraws no container", labelAction, None)
	}
	if l.unroute != nil {
		if hc.Retries != 0 {
			return fieldError(labelUnroute, "duplicates Retries")
		}
		s.Retries = l.unroute.count(s.Interval, 1)
	}
	switch {
	case l.replace != nil && l.action != Replace:
		return fieldError(labelReplace, "contradicts %s=%v", labelAction, l.action)
	case l.action != Replace:
		s.ReplaceAfter = 0 // the profile's, which does not apply
	case l.replace != nil:
		s.ReplaceAfter = l.replace.count(s.Interval, minimum)
	}
	switch {
	case s.ReplaceAfter == s.Retries, s.ReplaceAfter < s.Retries && l.imagePending:
		s.ReplaceAfter = 0
	case s.ReplaceAfter == 0 || s.ReplaceAfter > s.Retries:
	case l.replace != nil:
		return fieldError(labelReplace, "is %d failures in a row, fewer than the %d that stop traffic", s.ReplaceAfter, s.Retries)
	default:
		return fieldError(labelUnroute, "is %d failures in a row, more than the %d that replace the task", s.Retries, s.ReplaceAfter)
	}
	return nil
}
