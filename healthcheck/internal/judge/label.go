// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"slices"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/advisory"
)

// This file checks the health label of a task's image. Its results reach neither the traffic nor the health that
// Docker's clients see, because proxies route by that.
//
// Rules: docs/reference/health/defaults.md, "The image's health label".

func (s *step) beginLabel() {
	s.label = advisory.Watch{State: s.label.State}
	s.wait(taskhealth.Label, Regular, s.now)
}

func labelAttempt() Attempt {
	return Attempt{With: taskhealth.Label, Timeout: advisory.Timeout, AfterFailure: taskhealth.Look{At: taskhealth.TCPServers}}
}

func (s *step) labelChecked(e Ended) {
	if e.Result.Phase != probe.PhaseSetup { // or else the node could not make the attempt
		s.label = s.label.Step(s.labelResult(e.Result, e.Sight), s.now.UTC())
	}
	s.nextLabelCheck()
}

func (s *step) nextLabelCheck() { s.wait(taskhealth.Label, Regular, s.now.Add(s.label.Wait(s.now))) }

func (s *step) labelResult(r probe.Result, sight taskhealth.Sight) advisory.Result {
	switch {
	case r.Passed():
		return advisory.Result{Finding: advisory.Answers}
	case r.Phase == probe.PhaseStart:
		return advisory.Result{Finding: advisory.CommandFails, Doubt: advisory.Unrelated}
	case s.setup.Label.Command != "":
		return advisory.Result{Finding: advisory.CommandFails, Doubt: s.labelDoubt(sight)}
	case r.Outcome == "refused":
		return advisory.Result{Finding: advisory.Refused, Doubt: s.labelDoubt(sight)}
	case r.Phase == probe.PhaseConnect:
		return advisory.Result{Finding: advisory.Silent, Doubt: s.labelDoubt(sight)}
	case r.Outcome == "timed_out":
		return advisory.Result{Finding: advisory.Silent}
	case r.Phase == probe.PhaseStatus:
		return advisory.Result{Finding: advisory.ServerError}
	}
	// The port speaks another protocol, as after the user has turned TLS on.
	return advisory.Result{Finding: advisory.Answers}
}

// labelDoubt returns how far a failed command, or a check without a connection, speaks against the task.
func (s *step) labelDoubt(sight taskhealth.Sight) advisory.Doubt {
	check := s.setup.Label
	seen := advisory.Sight{
		Unknown:    sight.Reading != taskhealth.Read,
		Needed:     check.Command != "" || slices.Contains(s.clientTCP(), check.Port),
		MayBeOther: s.setup.OwnCommand && !s.label.Passed,
	}
	for _, server := range sight.Servers {
		onPort, reachable := server.Addr.Port() == check.Port, !server.Addr.Addr().IsLoopback()
		if onPort && reachable {
			seen.OnPort = true
		} else if onPort || reachable {
			seen.Elsewhere = true
		}
	}
	return seen.Doubt()
}
