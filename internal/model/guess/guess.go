// SPDX-License-Identifier: BSD-2-Clause

// Package guess says which settings of a task's probe satld has chosen, and not the user. No such guess may kill a task
// that works, or keep one that is broken. Package healthcheck has the rules that follow.
package guess

import (
	"maps"
	"time"

	"satld/internal/model/preset"
)

// Set has the guesses about a probe. With the zero value, each setting means what it says. Records hold it as JSON.
type Set struct {
	Times        bool `json:",omitempty"` // those that were unset stand for Docker's defaults
	Tightened    bool `json:",omitempty"` // they were shortened even if the service publishes no port
	StartLimit   bool `json:",omitempty"`
	ReplaceAfter bool `json:",omitempty"`
	Probe        Fit  `json:",omitempty"`

	// ImageStart is the start period of the image's HEALTHCHECK, which a guessed start limit hides. Only nodes know it.
	ImageStart time.Duration `json:",omitempty"`
}

// Fit is what is known about a probe that the preset has taken from an image. A later value overrules an earlier one.
type Fit int

// Records hold the numbers, so they never change.
const (
	Chosen  Fit = iota // the probe is no guess
	Untried            // it has yet to pass in this service
	Waived             // and a task has already waited for that in vain
	Proved             // a task of this service has passed it
)

// Optional reports whether a task may run without passing the probe.
func (f Fit) Optional() bool { return f == Untried || f == Waived }

// The leader adds these to preset.LabelFilled in a task's copy of its service's labels. No spec has them.
const (
	markWaived = preset.Inherit + "-waived"
	markProved = preset.Inherit + "-proved"
)

// In returns the guesses according to the labels of a service, or a task's copy of them.
func In(labels map[string]string) Set {
	return Set{
		Times:        preset.In(labels) || preset.Filled(labels, preset.ComposeTimes),
		Tightened:    preset.In(labels),
		StartLimit:   preset.Filled(labels, preset.StartLimit) || preset.Filled(labels, preset.Recovery),
		ReplaceAfter: preset.Filled(labels, preset.ReplaceAfter),
		Probe:        FitIn(labels),
	}
}

// FitIn returns Set.Probe.
func FitIn(labels map[string]string) Fit {
	switch {
	case !preset.Filled(labels, preset.Inherit):
		return Chosen
	case preset.Filled(labels, markProved):
		return Proved
	case preset.Filled(labels, markWaived):
		return Waived
	}
	return Untried
}

// Overrules reports whether a task with these service labels has yet to learn of f.
func (f Fit) Overrules(labels map[string]string) bool {
	known := FitIn(labels)
	return known != Chosen && known < f
}

// Put returns a task's service labels with f, if that overrules them. It does not change its argument.
func (f Fit) Put(labels map[string]string) map[string]string {
	if !f.Overrules(labels) {
		return labels
	}
	mark := markWaived
	if f == Proved {
		mark = markProved
	}
	labels = maps.Clone(labels)
	labels[preset.LabelFilled] += "," + mark
	return labels
}
