// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"slices"
	"strings"
)

// The labels of the readiness probe are those of the liveness probe with another prefix.
const (
	healthPrefix = "satl.health."
	readyPrefix  = "satl.ready."
)

// livenessOnly are the flags of the liveness probe that withReadyFlags does not mirror.
var livenessOnly = []string{"health-action", "health-inherit", "health-profile", "health-replace-after", "health-start-limit", "health-unroute-after"}

// withReadyFlags adds the flags of the readiness probe: --ready-http for --health-http, and so on.
func withReadyFlags(flags []labelFlag) []labelFlag {
	for _, f := range flags {
		if option, ok := strings.CutPrefix(f.name, "health-"); ok && !f.service && !slices.Contains(livenessOnly, f.name) {
			f.usage = "Like --" + f.name + ", for the readiness probe"
			f.name, f.label = "ready-"+option, strings.Replace(f.label, healthPrefix, readyPrefix, 1)
			flags = append(flags, f)
		}
	}
	return append(flags,
		labelFlag{name: "ready-cmd", label: readyPrefix + "cmd", kind: true, value: "command", usage: "Command of the readiness probe, which only decides on traffic"},
		labelFlag{name: "ready-interval", label: readyPrefix + "interval", value: "duration", usage: "Time between readiness probes (default 5s)"},
		labelFlag{name: "ready-timeout", label: readyPrefix + "timeout", value: "duration", usage: "Time limit of a readiness probe (default 3s, or the interval if that is set)"},
		labelFlag{name: "ready-retries", label: readyPrefix + "retries", value: "number", usage: "Failed readiness probes in a row that withdraw a task (default 2)"},
		labelFlag{name: "ready-start-limit", label: readyPrefix + "start-limit", value: "duration", usage: "How long a rollout waits for a new task to be ready"},
	)
}

// ofReadiness reports whether the flag is one of the readiness probe.
func (f labelFlag) ofReadiness() bool { return strings.HasPrefix(f.label, readyPrefix) }

// aliases returns the other names of the flag's label.
func (f labelFlag) aliases() []string {
	if !f.ofReadiness() {
		return labelAliases[f.label]
	}
	var names []string
	for _, name := range labelAliases[strings.Replace(f.label, readyPrefix, healthPrefix, 1)] {
		names = append(names, strings.Replace(name, healthPrefix, readyPrefix, 1))
	}
	return names
}

// selectsReadiness reports whether one of the given flags selects the kind of readiness probe.
func selectsReadiness(given map[labelFlag]string) bool {
	for f, value := range given {
		if f.ofReadiness() && f.selects(value) {
			return true
		}
	}
	return false
}
