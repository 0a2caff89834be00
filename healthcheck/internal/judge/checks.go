// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"fmt"
	"time"

	"satld/healthcheck/internal/eject"
	"satld/healthcheck/internal/finding"
	"satld/healthcheck/internal/listening"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

// This file checks a task more often than its probes do. The results count toward no verdict.
//
// Rules: docs/reference/health/broken-tasks.md, "Ejection".

// checkBatch is the time between the moments at which regular checks begin: waking up costs more than a check.
const checkBatch = eject.Every / 2

func (s *step) beginChecks(first time.Time) {
	s.ports = listening.Watch{Published: s.clientTCP()}
	if lost := s.evidence.LostPort; lost != 0 {
		s.ports.Expected = []uint16{lost}
	}
	s.wait(taskhealth.Checks, Regular, first)
}

// checkAttempt repeats a probe that opens a connection, the readiness probe if it can. Without one it looks at the ports.
func (t *Task) checkAttempt() Attempt {
	for _, role := range []taskhealth.Role{taskhealth.Ready, taskhealth.Live} {
		if w := &t.Probes[role]; w.decidesTraffic() && w.Rules.Connects {
			return Attempt{With: role, Timeout: eject.Timeout(w.Timeout(), w.Log)}
		}
	}
	return Attempt{With: taskhealth.Checks, AfterPass: taskhealth.Look{At: taskhealth.WatchedPorts, Expected: t.ports.Expected}}
}

func (w *Watched) decidesTraffic() bool { return w.active && !w.Rules.KeepsTraffic }

func (s *step) checkDue() {
	if s.facts.Paused {
		s.nextCheck(s.now, eject.Every)
	} else {
		s.do(Try, taskhealth.Checks, Regular)
	}
}

func (s *step) checked(e Ended) {
	a, seen, f := e.Attempt, e.Seen, finding.Of(s.withPorts(e.Result, e.Sight))
	c, valid := checkOf(a, f)
	if a.With != taskhealth.Checks && s.facts.Rules.Probe.WeighsLoad {
		s.gauge(a.With, f)
	}
	failsNow := valid && c.Failure != "" // only that shows how long the failure lasts
	if earlier, ok := s.failedProbe(a.With); ok && !failsNow {
		c, valid = earlier, true
	}
	before, wait := s.Checks.Ejection, eject.Every
	if valid {
		c.Overloaded = seen.Overloaded && !seen.BesideCalm
		s.Checks, wait = s.Checks.Step(c, s.now)
	}
	if s.Checks.Failing != "" || s.Checks.Ejection != before {
		s.tell(taskhealth.Action{Do: taskhealth.Eject})
	}
	s.nextCheck(f.Start, wait)
}

// withPorts returns the result of a check that has looked at the ports. It fails while the task has closed one.
func (s *step) withPorts(r probe.Result, sight taskhealth.Sight) probe.Result {
	switch sight.Reading {
	case taskhealth.Failed:
		r.ExitCode, r.Phase = -1, probe.PhaseSetup
	case taskhealth.Read:
		s.evidence.LostPort = s.ports.Missing(sight.Ports, s.lastPass(), r.Start)
		if port := s.evidence.LostPort; port != 0 {
			r.ExitCode, r.Phase, r.Output = 1, probe.PhaseConnect, fmt.Sprintf("it no longer listens on port %d", port)
		}
	}
	return r
}

// lastPass returns when a probe began whose last result is a pass, or zero.
func (s *step) lastPass() time.Time {
	for role := range taskhealth.Probes {
		if w := &s.Probes[role]; w.decidesTraffic() && len(w.Log) > 0 && w.Failing.Count == 0 && !w.last().Busy {
			return w.last().Start
		}
	}
	return time.Time{}
}

// checkOf returns what a result means as a check. valid is false if it says nothing about the task.
func checkOf(a Attempt, f finding.Finding) (c eject.Check, valid bool) {
	if a.With == taskhealth.Checks {
		if !f.Passed() {
			c = failedCheck(f.Output, f)
		}
		return c, f.Symptom != finding.NotRun
	}
	if !f.Passed() {
		c = failedCheck("a check failed ("+f.Outcome+")", f)
	}
	c.Took = f.Took()
	return c, c.Took < a.Timeout+eject.Every // or else this process was held up
}

// failedProbe returns the last result of a probe that the checks do not repeat, if it has failed.
func (s *step) failedProbe(repeated taskhealth.Role) (_ eject.Check, ok bool) {
	for _, role := range []taskhealth.Role{taskhealth.Live, taskhealth.Ready} {
		w := &s.Probes[role]
		if role != repeated && w.decidesTraffic() && len(w.Log) > 0 && (w.Failing.Count > 0 || w.last().Busy) {
			return failedCheck("its last probe failed", finding.Of(w.last())), true
		}
	}
	return eject.Check{}, false
}

func failedCheck(why string, f finding.Finding) eject.Check {
	return eject.Check{Failure: why, Began: f.Start, Ended: f.End, Silent: f.Symptom.Silent()}
}

func (s *step) nextCheck(begun time.Time, wait time.Duration) {
	due := begun.Add(wait)
	if wait >= eject.Every {
		due = due.Add(-due.Sub(due.Truncate(checkBatch))) // Truncate alone would drop the monotonic clock
	}
	s.wait(taskhealth.Checks, Regular, due)
}
