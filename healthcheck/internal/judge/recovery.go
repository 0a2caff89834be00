// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"regexp"
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/probe"
	"satld/internal/model/probeoutput"
)

// This file keeps the preset's minutes for tasks that may be starting or recovering.
//
// Rules: docs/reference/health/preset.md, "Time to recover".

// steadyErrors is how long a starting task must answer with errors until it counts as broken.
const steadyErrors = 30 * time.Second

var mysqlClient = regexp.MustCompile(`(?i)mysql|mariadb`)

// mayBeStarting reports whether a slow start explains a failure before the first pass.
func mayBeStarting(f finding.Finding) bool {
	return f.Reply != finding.ClientError && f.Reply != finding.ServerError
}

// mayBeRecovering reports whether a recovery explains the failure of a task that has passed before.
func (p *Probe) mayBeRecovering(f finding.Finding) bool {
	switch {
	case f.Reply != finding.NoReply:
		return f.Reply == finding.Unavailable
	case f.Phase == probe.PhaseSetup:
		return true // this says nothing about the task
	case p.Rules.Connects, p.Rules.PlainClient:
		return false
	case probeoutput.Refused(f.Output):
		return mysqlClient.MatchString(f.Output) // PostgreSQL and Redis listen while they recover, but MySQL does not
	}
	return true
}

// noteBroken counts the failures in a row that no start or recovery explains.
func (p *Probe) noteBroken(f finding.Finding) {
	var broken bool
	switch guesses := p.Rules.Guesses; {
	case f.Passed(), f.Busy, p.Excused:
	case !guesses.StartLimit && !guesses.ReplaceAfter:
	case p.InStart():
		broken = !mayBeStarting(f)
	default:
		broken = !p.mayBeRecovering(f)
	}
	if broken {
		p.broken.add(f)
	} else {
		p.broken = Streak{}
	}
}

// isBroken reports whether the task has lost the preset's minutes, as of its last result.
func (p *Probe) isBroken(f finding.Finding) bool {
	if p.InStart() && f.End.Sub(p.broken.Since) < steadyErrors {
		return false
	}
	return p.broken.Count > 0 && p.broken.Count >= p.Rules.Retries
}

// replaceAfter returns how many failures in a row replace the task, as of its last result.
func (p *Probe) replaceAfter(f finding.Finding) int {
	if p.Rules.Guesses.ReplaceAfter && p.isBroken(f) {
		return p.Rules.Retries
	}
	return max(p.Rules.ReplaceAfter, p.Rules.Retries)
}
