// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"time"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

// Purpose is why a probe is run.
type Purpose int

// The purposes. The roles without a verdict have only the first.
const (
	Regular  Purpose = iota
	Late             // it follows a timeout, and waits much longer, beside the regular ones
	LastCall         // see load.LastCall
	Look             // it runs no probe, and reads the ports of a starting task
	Early            // it follows a look that has found a listener

	Purposes // their number
)

// Track is a sequence of attempts that never overlap. It has one timer.
type Track struct {
	Role    taskhealth.Role
	Purpose Purpose
}

// Judged reports whether all its results count toward a verdict.
func (t Track) Judged() bool { return t.Purpose == Regular && t.Role < taskhealth.Probes }

// Event is something that has happened to a task.
type Event interface{ event() }

type (
	// Begin starts the attempts of a role.
	Begin struct {
		Role  taskhealth.Role
		Probe Probe     // of Live or Ready, with what an earlier daemon has found
		First time.Time // when the first attempt of a probe or of the checks is due
	}
	// End undoes Begin.
	End struct{ Role taskhealth.Role }
	// Pause suspends a probe.
	Pause struct{ Role taskhealth.Role }
	// Resume undoes Pause.
	Resume struct{ Role taskhealth.Role }
	// Amend changes the rules of a probe.
	Amend struct {
		Role  taskhealth.Role
		Rules Rules
	}
	// Reconsider means that the Facts have changed.
	Reconsider struct{}

	// Due means that the time of a Wait has come.
	Due struct{ Track Track }
	// Ended is the result of an attempt.
	Ended struct {
		Track   Track
		Attempt Attempt
		Result  probe.Result // a pass if it has run no probe
		Argv    []string     // of a command, to classify its result
		Seen    taskhealth.Observation
		Sight   taskhealth.Sight // if the attempt has asked for a look
	}
	// Stuck is a failure of a regular attempt that cannot be killed, and so has not ended.
	Stuck struct {
		Role   taskhealth.Role
		Result probe.Result
	}
	// Skipped means that an attempt has no result: an earlier one still ran, or it was stuck itself.
	Skipped struct{ Track Track }
)

// Counts reports whether the result counts toward the verdict of a probe.
func (e Ended) Counts() bool {
	if e.Track.Purpose == Early {
		return e.Result.Passed()
	}
	return e.Track.Judged()
}

func (Begin) event()      {}
func (End) event()        {}
func (Pause) event()      {}
func (Resume) event()     {}
func (Amend) event()      {}
func (Reconsider) event() {}
func (Due) event()        {}
func (Ended) event()      {}
func (Stuck) event()      {}
func (Skipped) event()    {}

// Command is something that the scheduler has to do.
type Command int

// The commands.
const (
	Wait    Command = iota // send Due at a time
	Try                    // make an attempt when it has a slot, and send Ended or Skipped: see Task.Attempt
	Abandon                // drop the timer and the attempt, and send nothing
)

// Order is a command for a track.
type Order struct {
	Do    Command
	Track Track
	At    time.Time // of Wait
}

// Attempt says how to make an attempt.
type Attempt struct {
	With    taskhealth.Role // whose probe it runs; Checks and Sockets have none
	Method  probe.Method
	Timeout time.Duration

	AfterPass, AfterFailure taskhealth.Look
}
