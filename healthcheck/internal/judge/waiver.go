// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"satld/healthcheck/internal/finding"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/policy"
)

// This file lets a task run without a probe that satld has taken from its image. That may be meant for
// another program, such as the web server with which a worker shares its image.
//
// Rules: docs/reference/health/defaults.md, "The image's probe".

// waives reports whether a failure ends the wait for the first pass of an optional probe.
func (p *Probe) waives(f finding.Finding) bool {
	switch {
	case p.Waived, p.Rules.Guesses.Probe == policy.ProbeWaived:
		return true
	case p.Start.unrunnable > 1: // once may be the end of the task
		return true
	case p.dockerWaits(f):
		return false
	case !p.Rules.Guesses.StartLimit, f.Reply.AsksToWait():
		return !f.End.Before(p.startBound())
	}
	return true
}

// revokeWaiver withdraws a task that fails a probe which another task of its service has passed by now.
func (p *Probe) revokeWaiver() {
	if p.Waived && !p.Rules.Guesses.Probe.Optional() {
		p.Waived, p.Status, p.Withdrawn = false, taskhealth.Unhealthy, !p.Rules.KeepsTraffic
	}
}
