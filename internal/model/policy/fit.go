// SPDX-License-Identifier: BSD-2-Clause

package policy

import (
	"maps"
	"slices"
	"strings"
)

// Fit is what is known about a probe that satld has taken from an image. A later value overrules an earlier one.
type Fit int

// Records hold the numbers, so they never change.
const (
	ProbeChosen  Fit = iota // the probe is no guess
	ProbeUntried            // it has yet to pass in this service
	ProbeWaived             // and a task has already waited for that in vain
	ProbeProved             // a task of this service has passed it
)

// The leader adds these to LabelDerived in a task's copy of its service's labels, where nodes look for them. No spec has them.
const (
	waivedMark = "health-inherit-waived"
	provedMark = "health-inherit-proved"
)

// FitIn returns what the labels of a service, or a task's copy of them, say about its probe.
func FitIn(labels map[string]string) Fit {
	switch items := strings.Split(labels[LabelDerived], ","); {
	case !Of(labels).Derived.Has(Inherit):
		return ProbeChosen
	case slices.Contains(items, provedMark):
		return ProbeProved
	case slices.Contains(items, waivedMark):
		return ProbeWaived
	}
	return ProbeUntried
}

// Optional reports whether a task may run without passing the probe.
func (f Fit) Optional() bool { return f == ProbeUntried || f == ProbeWaived }

// Overrules reports whether a task with these service labels has yet to learn of f.
func (f Fit) Overrules(labels map[string]string) bool {
	known := FitIn(labels)
	return known != ProbeChosen && known < f
}

// Put returns a task's service labels with f, if that overrules them. It does not change its argument.
func (f Fit) Put(labels map[string]string) map[string]string {
	if !f.Overrules(labels) {
		return labels
	}
	mark := waivedMark
	if f == ProbeProved {
		mark = provedMark
	}
	labels = maps.Clone(labels)
	labels[LabelDerived] += "," + mark
	return labels
}
