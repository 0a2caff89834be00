// SPDX-License-Identifier: BSD-2-Clause

// Package preset names the setting that gives a service all that we recommend. Package admit writes its defaults into
// the spec. The nodes and the leader read the label itself, for the rules that tell a busy task from a broken one.
//
// Rules: docs/reference/health/preset.md.
package preset

// Label selects the preset of a service. The same label of the cluster is the default.
const Label = "satl.preset"

// The values of Label.
const (
	Production = "production"
	None       = "none" // overrules the cluster's
)

// In reports whether labels select the preset.
func In(labels map[string]string) bool { return labels[Label] == Production }

// RecoveryLimit is how long a task with data may take to start.
const RecoveryLimit = "15m"
