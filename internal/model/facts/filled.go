// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"slices"
	"strings"

	"satld/internal/model/preset"
)

// LabelFilled lists Record.Filled. Its other items are marks: see dockerTimesMark and Fit.
const LabelFilled = preset.Label + ".filled"

// dockerTimesMark is the only item of LabelFilled in a service with Record.DockerTimes that lacks the preset.
const dockerTimesMark = "compose-times"

// Settings is a set of the settings that the preset can fill in.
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
)

// settingNames never change, and keep their order: a spec with another list would be a new revision.
var settingNames = []string{
	"eject", "dns-vip", "restart-max-delay", "update-order", "update-failure-action", "update-monitor", "rollback-order",
	"rollback-monitor", "health-inherit", "health-start-limit-data", "health-start-limit", "ready-start-limit", "health-replace-after",
}

// Has reports whether the set has any of some settings.
func (s Settings) Has(some Settings) bool { return s&some != 0 }

// String returns the value of LabelFilled.
func (s Settings) String() string {
	var names []string
	for i, name := range settingNames {
		if s.Has(1 << i) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

// Filled returns Record.Filled from the labels of a service, or a task's copy of them.
func Filled(labels map[string]string) (filled Settings) {
	for name := range strings.SplitSeq(labels[LabelFilled], ",") {
		if i := slices.Index(settingNames, name); i >= 0 {
			filled |= 1 << i
		}
	}
	return filled
}

// DockerTimes returns Record.DockerTimes from the labels of a service, or a task's copy of them.
func DockerTimes(labels map[string]string) bool { return lists(labels[LabelFilled], dockerTimesMark) }

// MarkDockerTimes gives labels without the preset, which must not be nil, Record.DockerTimes.
func MarkDockerTimes(labels map[string]string) { labels[LabelFilled] = dockerTimesMark }

// IsNote reports whether a label only holds facts that change no task.
func IsNote(label, value string) bool { return label == LabelFilled && value == dockerTimesMark }

// Put writes the set into the labels of a service, which must not be nil unless it is empty.
func (s Settings) Put(labels map[string]string) {
	if s == 0 {
		delete(labels, LabelFilled)
	} else {
		labels[LabelFilled] = s.String()
	}
}

// lists reports whether a list that is separated by commas has an item.
func lists(list, item string) bool {
	for listed := range strings.SplitSeq(list, ",") {
		if listed == item {
			return true
		}
	}
	return false
}
