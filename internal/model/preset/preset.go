// SPDX-License-Identifier: BSD-2-Clause

// Package preset names the setting that gives a service all that we recommend. Package admit writes its defaults into
// the spec. The nodes and the leader read the label itself, for the rules that tell a busy task from a broken one.
//
// Rules: docs/reference/health/preset.md.
package preset

import "strings"

// Label selects the preset of a service. The same label of the cluster is the default.
const Label = "satl.preset"

// The values of Label.
const (
	Production = "production"
	None       = "none" // overrules the cluster's
)

// In reports whether labels select the preset.
func In(labels map[string]string) bool { return labels[Label] == Production }

// LabelFilled lists the settings that the preset has written into a spec. Clients send them back with an update, which
// may rule them out: start-first must not outlast the addition of a volume.
const LabelFilled = Label + ".filled"

// Names in LabelFilled.
const (
	UpdateOrder   = "update-order"
	Recovery      = "health-start-limit-data"
	StartLimit    = "health-start-limit"
	ReplaceAfter  = "health-replace-after"
	NameVIP       = "dns-vip"
	Inherit       = "health-inherit"
	MaxDelay      = "restart-max-delay"
	FailureAction = "update-failure-action"
	UpdateMonitor = "update-monitor"

	// ComposeTimes is the only name in a service of `satl compose` without the preset. Its healthcheck was written for Docker's times.
	ComposeTimes = "compose-times"
)

// RecoveryLimit is how long a task with data may take to start.
const RecoveryLimit = "15m"

// Filled reports whether the preset has written a setting into the spec with these labels.
func Filled(labels map[string]string, name string) bool {
	for filled := range strings.SplitSeq(labels[LabelFilled], ",") {
		if filled == name {
			return true
		}
	}
	return false
}
