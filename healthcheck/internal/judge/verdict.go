// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"cmp"
	"fmt"

	"satld/healthcheck/internal/words"
	"satld/healthcheck/taskhealth"
)

// This file combines the verdicts of a task's probes. The task serves while all of them admit it.

// conclude says what follows for the task if the verdict of one probe has changed.
func (s *step) conclude(role taskhealth.Role, before Verdict) {
	p := &s.Probes[role].Probe
	if p.Verdict == before {
		return
	}
	if p.Status != before.Status {
		s.tell(taskhealth.Action{Do: taskhealth.Announce, Role: role, Status: p.Status})
	}
	if s.condemned != "" && s.setup.StopsAtOnce && s.Standing.Spared == taskhealth.NotSpared {
		return
	}
	s.takeVerdict(role, p)
	a, v := taskhealth.Action{Role: role, Status: p.Status}, &s.verdicts
	switch why := cmp.Or(s.nameProbe(v.Live.Reason), v.Ready.Reason); {
	case s.condemned != "":
		a.Do, a.Reason = taskhealth.Replace, s.condemned
	case why != "":
		a.Do, a.Reason = taskhealth.Withdraw, why
	case v.Live.Pending, v.Ready.Pending:
		a.Do = taskhealth.Hold
	default:
		a.Do = taskhealth.Admit
	}
	s.tell(a)
}

// takeVerdict records what a probe says. The first reason stays, because a new one would begin a rollout's deadline again.
func (s *step) takeVerdict(role taskhealth.Role, p *Probe) {
	v := s.verdicts.Of(role)
	v.Pending, v.Waived = v.Pending && !p.EverHealthy && !p.Waived, p.Waived
	if p.Withdrawn {
		v.Reason = cmp.Or(v.Reason, p.Reason())
	} else {
		v.Reason = ""
	}
	if role != taskhealth.Live {
		return
	}
	s.verdicts.FastestPass = p.Run.FastestPass
	if p.ReplaceReason != "" || p.reprieves() {
		s.condemned = s.nameProbe(p.ReplaceReason)
	}
}

// nameProbe adds to a reason of the first probe that it is the image's, if it is.
func (s *step) nameProbe(reason string) string {
	if reason == "" || !s.facts.ImageProbe {
		return reason
	}
	return reason + " (the image's HEALTHCHECK)"
}

// Reason explains on one line of ASCII why the probe has withdrawn its task, for Status.Err:
//
//	unhealthy: 3/3 probes failed, last exit code 1: connection refused
func (p *Probe) Reason() string {
	if p.ReplaceReason != "" {
		return p.ReplaceReason
	}
	if p.Failing.Count == 0 && p.InStart() { // its waiver was revoked
		return fmt.Sprintf("%v: no probe has passed, %s", p.Status, words.LastProbe(p.last()))
	}
	probes := "probes"
	if p.Rules.Readiness {
		probes = "readiness probes"
	}
	return fmt.Sprintf("%v: %s %s failed, %s", p.Status, words.Tally(p.Failing.Count, p.Rules.Retries), probes, words.LastProbe(p.last()))
}
