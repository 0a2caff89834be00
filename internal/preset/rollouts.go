// SPDX-License-Identifier: BSD-2-Clause

package preset

// Names in LabelFilled of the settings that are milder if only the preset has chosen them.
const (
	MaxDelay      = "restart-max-delay"
	FailureAction = "update-failure-action"
	UpdateMonitor = "update-monitor"
)
