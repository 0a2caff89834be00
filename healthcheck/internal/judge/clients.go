// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"satld/healthcheck/taskhealth"
	"satld/internal/model/condition"
)

// This file has the evidence on which a new task takes over its predecessor's traffic.
//
// Rules: docs/reference/health/rollouts.md, "Proving a release".

// weighEvidence brings Accepts and Struggled up to date.
func (s *step) weighEvidence() {
	e := &s.evidence
	awaitsSockets := e.Sockets == taskhealth.SocketsUnseen && (s.setup.UnprobedPort || s.facts.Route.Unprobed)
	hasPassed := s.setup.Gated && !s.verdicts.Live.Pending && !s.verdicts.Ready.Pending && !s.verdicts.Live.Waived
	listens := e.Sockets == taskhealth.SocketsCompared && (e.Closed == nil || e.Closed.Some)
	e.Accepts = !awaitsSockets && (hasPassed || listens)
	e.Struggled = e.Struggled || s.facts.MayBeCold && s.facts.Admitted && !s.facts.Stops && s.hasTrouble()
}

func (s *step) hasTrouble() bool {
	failsProbe := s.proof.Streak && !s.verdicts.Live.Waived
	lapses := s.label.Passed && s.label.Lacks()
	return failsProbe || lapses || s.Checks.Failing != "" || s.Standing.Load != condition.Calm
}
