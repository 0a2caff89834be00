// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"time"

	"satld/healthcheck/probe"
	"satld/internal/model/taskhealth"
)

// Purpose is why a probe is run.
type Purpose int

// The purposes. The checks for ejection have only the first.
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

// Facts are what is true at an event. Required and InRollout are those of the event's probe.
type Facts struct {
	taskhealth.Facts
	Required  Requirements
	InRollout bool // a rollout waits for the task
}

// Event is something that has happened to a task.
type Event interface{ event() }

type (
	// Begin adds a probe to the task, with what an earlier daemon has found. Checks need no Probe.
	Begin struct {
		Role     taskhealth.Role
		Probe    Probe
		First    time.Time // when the first attempt is due
		Standing taskhealth.Standing
		Ejection taskhealth.Ejection
	}
	// End removes a probe.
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
		Result  probe.Result
		Argv    []string // of a command, to classify its result
		Seen    taskhealth.Observation
		Vitals  taskhealth.Vitals // if the attempt has asked for them
		Ports   taskhealth.Ports  // of a Look, which has no Result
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
	return e.Track.Purpose == Regular && e.Track.Role != taskhealth.Checks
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

// Effect is something to do.
type Effect int

// The first effects are for the scheduler. The others are for the task's node, and the state has their details.
const (
	Wait    Effect = iota // send Due at a time
	Try                   // make an attempt when it has a slot, and send Ended or Skipped: see Task.Attempt
	Abandon               // drop the timer and the attempt, and send nothing

	Admit    // as far as this probe is concerned, the task gets traffic
	Withdraw // it gets none
	Replace  // it gets none, and is replaced; it is stopped only while Standing.Spared allows that
	Show     // it is unhealthy, and nothing follows from that
	Prove    // Proof.Unconfirmed has changed
	Flag     // a streak of failures has begun or ended
	Report   // Task.Standing has changed
	Eject    // a check has confirmed or changed the task's ejection
)

// Schedules reports whether the effect is for the scheduler.
func (e Effect) Schedules() bool { return e <= Abandon }

// Action is an effect on a track.
type Action struct {
	Do    Effect
	Track Track
	At    time.Time // of Wait
}

// Method is how an attempt is made.
type Method int

// The methods: see probe.Gated.
const (
	Plain Method = iota
	Gated
	Control
)

// Attempt says how to make an attempt.
type Attempt struct {
	With    taskhealth.Role // whose probe it runs
	Method  Method
	Timeout time.Duration
	Vitals  Readings
}

// Readings say when an attempt reads the task's vitals.
type Readings struct{ AfterPass, AfterFailure bool }
