// SPDX-License-Identifier: BSD-2-Clause

// Package guess says which settings of a task's probe satld has chosen, and not the user. No such guess may kill a task
// that works, or keep one that is broken. Package healthcheck has the rules that follow.
package guess

import (
	"time"

	"satld/internal/model/facts"
	"satld/internal/model/policy"
)

// Set has the guesses about a probe. With the zero value, each setting means what it says. Records hold it as JSON.
type Set struct {
	Times        bool       `json:",omitempty"` // those that were unset stand for Docker's defaults
	Tightened    bool       `json:",omitempty"` // they were shortened even if the service publishes no port
	Interval     bool       `json:",omitempty"` // it is known to be one of these
	StartLimit   bool       `json:",omitempty"`
	ReplaceAfter bool       `json:",omitempty"`
	Probe        policy.Fit `json:",omitempty"`

	// Compose means that the probe was written for Docker Compose, which runs it for the first time later than satld.
	Compose bool `json:",omitempty"`

	// ImageStart is the start period of the image's HEALTHCHECK, which a guessed start limit hides. Only nodes know it.
	ImageStart time.Duration `json:",omitempty"`
}

// In returns the guesses according to the labels of a service, or a task's copy of them.
func In(labels map[string]string) Set {
	p := policy.Of(labels)
	return Set{
		Times:        p.Probe.ShortTimes || facts.DockerTimes(labels),
		Tightened:    p.Probe.ShortTimes,
		Interval:     facts.Unset(labels).Has(policy.Interval),
		StartLimit:   p.Derived.Has(policy.StartLimit | policy.Recovery),
		ReplaceAfter: p.Derived.Has(policy.ReplaceAfter),
		Probe:        policy.FitIn(labels),
		Compose:      facts.OfCompose(labels),
	}
}
