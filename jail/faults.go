// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"slices"

	"satld/internal/host/finding"
	"satld/jail/internal/ocijail"
)

// EnforcesLimits reports whether limits of memory, CPU and processes have an effect. FreeBSD accepts them without racct(4).
func (m *Manager) EnforcesLimits() bool {
	return !slices.ContainsFunc(m.Findings(), func(f finding.Finding) bool { return f.Topic == ocijail.RacctTopic && f.Severity != finding.OK })
}

// SyslogFails reports whether the output of a container keeps failing to reach its syslog server.
func (m *Manager) SyslogFails(id string) (bool, error) { return m.dir.ForwardFails(id) }
