// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/preset"
)

// LabelFilled lists Record.Filled. Its other items are marks: see dockerTimesMark and Fit.
const LabelFilled = preset.Label + ".filled"

// dockerTimesMark is the mark of Record.DockerTimes. It is the only item of LabelFilled.
const dockerTimesMark = "compose-times"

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

	// RestartCondition is never listed: see Record.MayComplete.
	RestartCondition
)

// settingNames never change, and keep their order: a spec with another list would be a new revision.
var settingNames = []string{
	"eject", "dns-vip", "restart-max-delay", "update-order", "update-failure-action", "update-monitor", "rollback-order",
	"rollback-monitor", "health-inherit", "health-start-limit-data", "health-start-limit", "ready-start-limit", "health-replace-after",
}

// Has reports whether the set has any of some settings.
func (s Settings) Has(some Settings) bool { return s&some != 0 }

// String returns the value of LabelFilled.
func (s Settings) String() string { return strings.Join(s.names(), ",") }

func (s Settings) names() (names []string) {
	for i, name := range settingNames {
		if s.Has(1 << i) {
			names = append(names, name)
		}
	}
	return names
}

// listedSettings returns the settings whose names follow a prefix in a list.
func listedSettings(list, prefix string) (settings Settings) {
	for item := range strings.SplitSeq(list, ",") {
		name, fits := strings.CutPrefix(item, prefix)
		if i := slices.Index(settingNames, name); fits && i >= 0 {
			settings |= 1 << i
		}
	}
	return settings
}

// Filled returns Record.Filled from the labels of a service, or a task's copy of them.
func Filled(labels map[string]string) Settings { return listedSettings(labels[LabelFilled], "") }

// DockerTimes returns Record.DockerTimes from the labels of a service, or a task's copy of them.
func DockerTimes(labels map[string]string) bool {
	return lists(labels[Label], itemDockerTimes) || labels[LabelFilled] == dockerTimesMark
}

// MarkDockerTimes gives a spec without the preset the mark of Record.DockerTimes.
func MarkDockerTimes(spec *swarm.ServiceSpec) { putLabel(spec, LabelFilled, dockerTimesMark) }
