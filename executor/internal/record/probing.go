// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
	"satld/image"
	"satld/internal/model/depends"
	"satld/internal/model/guess"
)

// Probing returns how the container is probed: its healthcheck and labels, completed by defaults.
func (r Record) Probing() healthcheck.Policy {
	switch {
	case r.resolved != nil:
		return *r.resolved
	case r.Config == nil:
		return healthcheck.Policy{}
	}
	p, _ := r.Probe() // invalid settings were refused at its creation
	return p
}

// FixProbing makes Probing return what it returns now, without resolving it again.
func (r *Record) FixProbing() { r.resolved = new(r.Probing()) }

// Settings returns the settings of the container's first or only probe. ok is false if it has none.
func (r Record) Settings() (s healthcheck.Settings, ok bool) {
	p := r.Probing()
	return p.Settings, p.Probed
}

// Probe resolves the healthcheck and labels again, and returns an error if they are invalid.
func (r Record) Probe() (healthcheck.Policy, error) {
	return healthcheck.Resolve(r.probeSpec())
}

func (r Record) probeSpec() healthcheck.Spec {
	return healthcheck.Spec{
		Healthcheck: r.Config.Healthcheck, Labels: r.Config.Labels, TargetPort: r.ProbePort, Container: r.TaskID == "", Guesses: r.Guesses,
		RouteHost: r.Routing.ProbeHost,
	}
}

// setGuesses applies what the labels of a task's service say about its probe.
func (r *Record) setGuesses(labels map[string]string) {
	guesses := guess.In(labels)
	guesses.ImageStart = r.Guesses.ImageStart
	if guesses == r.Guesses {
		return
	}
	r.Guesses = guesses
	if r.resolved != nil {
		r.resolved = nil
		r.FixProbing()
	}
}

// OwesPass reports whether the run has yet to pass a probe that is more than a guess.
func (r Record) OwesPass() bool { return !r.Phase.Passed() && !r.Guesses.Probe.Optional() }

// InheritHealthcheck completes the healthcheck from the image, if the container inherits, and checks the result.
func (r *Record) InheritHealthcheck(img image.Image) (healthcheck.Policy, error) {
	spec, err := r.probeSpec().WithImage(img.Config.Config.Healthcheck)
	if err != nil {
		return healthcheck.Policy{}, err
	}
	r.ImageProbe = r.TaskID != "" && r.probeSpec().UsesImageCommand()
	r.Config.Healthcheck, r.Guesses = spec.Healthcheck, spec.Guesses
	return r.Probe()
}

// inheritsNothing reports whether the container would use its image's HEALTHCHECK, but has no probe.
func (r Record) inheritsNothing() bool {
	return r.Config != nil && r.probeSpec().Inherits() && !r.Probing().Probed
}

// Required returns the services that a task requires, as its labels name them.
func (r Record) Required() []string {
	if r.TaskID == "" || r.Config == nil {
		return nil
	}
	return depends.List(r.Requires, r.Config.Labels[healthcheck.LabelRequires])
}

// InitVerdicts sets the verdicts of a run that begins, or that an earlier release has recorded without them.
func (r *Record) InitVerdicts(p healthcheck.Policy) {
	gates := p.Settings.GatesRunning()
	switch {
	case r.Live != taskhealth.Verdict{} || r.Ready != taskhealth.Verdict{}:
	case r.Phase == PhaseStarting:
		r.Live.Pending, r.Ready.Pending = gates, p.Ready != nil
	case gates:
		r.Live.Reason = r.Reason
	}
}
