// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"time"

	"satld/healthcheck/internal/eject"
	"satld/healthcheck/internal/listening"
	"satld/healthcheck/internal/load"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/advisory"
	"satld/internal/model/condition"
)

// Task is all that is known about the health of one run of a task. The zero value has no probes.
type Task struct {
	Probes   [taskhealth.Probes]Watched // by their roles
	Checks   eject.State
	Standing taskhealth.Standing

	setup     taskhealth.Setup
	verdicts  taskhealth.Verdicts
	condemned string // why the task has to be replaced, or ""
	proof     taskhealth.Proof
	evidence  taskhealth.Evidence
	label     advisory.Watch
	sockets   socketWatch
	ports     listening.Watch // of the checks

	firstPass  time.Time // of the probe that was the last to pass
	overloadAt time.Time // when a probe last showed an overload
	looking    bool      // a timer runs for the next look at a spared task
}

// NewTask returns a task that continues from what its node has recorded. condemned is why that waits to replace it, or "".
func NewTask(setup taskhealth.Setup, f taskhealth.Findings, condemned string) Task {
	return Task{
		setup: setup, condemned: condemned, verdicts: f.Verdicts, Standing: f.Standing, Checks: eject.State{Ejection: f.Ejection},
		proof: f.Proof, evidence: f.Evidence, label: advisory.Watch{State: f.Advisory},
	}
}

func (t *Task) findings() taskhealth.Findings {
	return taskhealth.Findings{
		Verdicts: t.verdicts, Standing: t.Standing, Ejection: t.Checks.Ejection, Proof: t.proof, Evidence: t.evidence, Advisory: t.label.State,
	}
}

// Needs reports whether a role without a verdict should run now. The scheduler follows with Begin or End.
func (t *Task) Needs(role taskhealth.Role, facts taskhealth.Facts) bool {
	switch {
	case !facts.OfService, !facts.Admitted, facts.Stops:
		return false
	case role == taskhealth.Checks:
		return facts.Ejects
	case role == taskhealth.Label:
		return facts.Rules.Probe.ImageLabel && !facts.Paused && t.setup.Label != advisory.Check{}
	}
	return t.needsSockets(facts)
}

// Watched is a probe of a task, with its schedule and what it says about load.
type Watched struct {
	Probe
	Proof Proof

	active, paused bool
	due            time.Time // of the next regular attempt
	early          early
	vitals         vitals
	effort         effort
	gauge          load.Gauge
	late, lastCall bool // these attempts are under way
	retryLate      bool // an error of the late probe is followed by another one
}

// Attempt returns how to make an attempt that begins now.
func (t *Task) Attempt(track Track, now time.Time) Attempt {
	switch track.Role {
	case taskhealth.Checks:
		return t.checkAttempt()
	case taskhealth.Label:
		return labelAttempt()
	case taskhealth.Sockets:
		return t.socketsAttempt()
	}
	w, a := &t.Probes[track.Role], Attempt{With: track.Role}
	switch track.Purpose {
	case Late:
		a.Timeout = max(condition.Patience, w.gauge.Timeout)
	case LastCall:
		a.Timeout = load.LastCall
	case Look:
		a.With, a.AfterPass.At = taskhealth.Sockets, taskhealth.Ports
	default:
		a.Timeout = w.TimeoutAt(now)
		a.AfterPass, a.AfterFailure = w.vitalsWanted(now)
		if track.Purpose == Regular && w.aheadOfDocker(now) {
			a.AfterPass.At = taskhealth.AllServers
		}
		if w.Start.Gate.controlDue {
			a.Method = probe.Control
		} else if w.inGate() {
			a.Method = probe.Gated
		}
	}
	return a
}
