// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"slices"
	"strings"

	"satld/internal/model/nodefault"
)

// reportFaults adds the labels of package nodefault to those of this node.
func (e *taskExecutor) reportFaults(labels map[string]string) {
	if e.otherFaults != nil {
		e.otherFaults(labels)
	}
	if !e.runtime.EnforcesLimits() {
		nodefault.Limits.Set(labels, "true")
	}
	nodefault.Syslog.Set(labels, strings.Join(e.failingSyslog(), ", "))
}

// failingSyslog returns the names of the running containers whose output does not reach their syslog server.
func (e *taskExecutor) failingSyslog() (names []string) {
	for _, c := range e.registry.all() {
		rec := c.record()
		if !rec.State.Live() || rec.HostConfig == nil || rec.HostConfig.LogConfig.Type != "syslog" {
			continue
		}
		fails, err := e.runtime.SyslogFails(rec.RuntimeID())
		if err != nil {
			e.log.with(rec).Warn("cannot read whether output reaches syslog", "err", err)
		}
		if fails {
			names = append(names, rec.Name)
		}
	}
	slices.Sort(names)
	return names
}
