// SPDX-License-Identifier: BSD-2-Clause

package policy

import (
	"slices"
	"strings"
)

// LabelDerived lists Policy.Derived. Its other items are marks: see Fit.
const LabelDerived = Label + ".filled"

// Settings is a set of the settings that satld chooses unless the user does.
type Settings uint

// The settings, in the order of settingNames.
const (
	Eject Settings = 1 << iota
	NameVIP
	MaxDelay
	UpdateOrder
	FailureAction
	UpdateMonitor
	RollbackOrder
	RollbackMonitor
	Inherit
	Recovery // the start limit of a task with data
	StartLimit
	ReadyStartLimit
	ReplaceAfter
	RolloutRules // the mark of SafeRollouts, which Label cannot name

	// Only facts.Record.Unset lists the following. In LabelDerived, they would make an unchanged file a new revision.
	Preset // Label is a default
	Interval
	Timeout
	Retries
	Parallelism // each value of 1
)

// The groups of settings.
const (
	OfRollouts = MaxDelay | UpdateOrder | FailureAction | UpdateMonitor | RollbackOrder | RollbackMonitor
	OfTraffic  = Eject | NameVIP
	OfProbe    = Inherit | Recovery | StartLimit | ReadyStartLimit | ReplaceAfter // a change replaces the tasks
)

// settingNames never change, and keep their order: a spec with another list would be a new revision.
var settingNames = []string{
	"eject", "dns-vip", "restart-max-delay", "update-order", "update-failure-action", "update-monitor", "rollback-order",
	"rollback-monitor", "health-inherit", "health-start-limit-data", "health-start-limit", "ready-start-limit", "health-replace-after",
	"rollout-rules", "preset", "health-interval", "health-timeout", "health-retries", "parallelism",
}

// Has reports whether the set has any of some settings.
func (s Settings) Has(some Settings) bool { return s&some != 0 }

// String returns the value of LabelDerived.
func (s Settings) String() string { return strings.Join(s.Names(), ",") }

// Names returns the names of the settings, in their stored order.
func (s Settings) Names() (names []string) {
	for i, name := range settingNames {
		if s.Has(1 << i) {
			names = append(names, name)
		}
	}
	return names
}

// Listed returns the settings whose names follow a prefix in a list.
func Listed(list, prefix string) (settings Settings) {
	for item := range strings.SplitSeq(list, ",") {
		name, fits := strings.CutPrefix(item, prefix)
		if i := slices.Index(settingNames, name); fits && i >= 0 {
			settings |= 1 << i
		}
	}
	return settings
}
