// SPDX-License-Identifier: BSD-2-Clause

package labelflag

import (
	"slices"
	"strings"
)

// The labels of the readiness probe are those of the liveness probe with another prefix.
const (
	HealthPrefix = "satl.health."
	ReadyPrefix  = "satl.ready."
)

// livenessOnly are the flags of the liveness probe that withReadyFlags does not mirror.
var livenessOnly = []string{"health-action", "health-inherit", "health-profile", "health-replace-after", "health-start-limit", "health-unroute-after"}

// withReadyFlags adds the flags of the readiness probe: --ready-http for --health-http, and so on.
func withReadyFlags(flags []Flag) []Flag {
	for _, f := range flags {
		if option, ok := strings.CutPrefix(f.Name, "health-"); ok && !f.Service && !slices.Contains(livenessOnly, f.Name) {
			f.usage = "Like --" + f.Name + ", for the readiness probe"
			f.Name, f.Label = "ready-"+option, strings.Replace(f.Label, HealthPrefix, ReadyPrefix, 1)
			flags = append(flags, f)
		}
	}
	return append(flags,
		Flag{Name: "ready-cmd", Label: ReadyPrefix + "cmd", kind: true, value: "command", usage: "Command of the readiness probe, which only decides on traffic"},
		Flag{Name: "ready-interval", Label: ReadyPrefix + "interval", value: "duration", usage: "Time between readiness probes (default 5s)"},
		Flag{Name: "ready-timeout", Label: ReadyPrefix + "timeout", value: "duration", usage: "Time limit of a readiness probe (default 3s, or the interval if that is set)"},
		Flag{Name: "ready-retries", Label: ReadyPrefix + "retries", value: "number", usage: "Failed readiness probes in a row that withdraw a task (default 2)"},
		Flag{Name: "ready-start-limit", Label: ReadyPrefix + "start-limit", value: "duration", usage: "How long a rollout waits for a new task to be ready"},
	)
}

// ofReadiness reports whether the flag is one of the readiness probe.
func (f Flag) ofReadiness() bool { return strings.HasPrefix(f.Label, ReadyPrefix) }

// aliases returns the other names of the flag's label.
func (f Flag) aliases() []string {
	if !f.ofReadiness() {
		return labelAliases[f.Label]
	}
	var names []string
	for _, name := range labelAliases[strings.Replace(f.Label, ReadyPrefix, HealthPrefix, 1)] {
		names = append(names, strings.Replace(name, HealthPrefix, ReadyPrefix, 1))
	}
	return names
}

// selectsReadiness reports whether one of the given flags selects the kind of readiness probe.
func selectsReadiness(given map[Flag]string) bool {
	for f, value := range given {
		if f.ofReadiness() && f.selects(value) {
			return true
		}
	}
	return false
}
