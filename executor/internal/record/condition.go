// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"satld/internal/model/condition"
	"satld/internal/model/reason"
	"satld/swarmspec"
)

// Condition returns what the record says about the container. nodeUnready means that an operator has withdrawn its node.
func (r Record) Condition(nodeUnready bool) condition.Condition {
	if r.Waits() { // how its last run ended is no failure
		return condition.Condition{Holds: condition.Paused | condition.Stopped, Suspended: r.Suspended}
	}
	c := condition.Condition{Outage: r.Outage, Streak: r.Canary != swarmspec.NoCanary && r.Streak, Restarts: r.Alone.Own}
	switch {
	case !r.Phase.Passed() && r.Ready.Pending && !r.Live.Pending:
		c.Readiness = condition.Pending
	case !r.Phase.Passed():
		c.Health = condition.Pending
	case r.Failure() != "":
		c.Health = condition.Replaceable
	case r.Phase == PhaseUnhealthy && r.Live.Reason == "" && r.Ready.Reason != "":
		c.Readiness = condition.Failing
	case r.Phase == PhaseUnhealthy:
		c.Health = condition.Failing
	}
	hold := func(h condition.Hold, applies bool) {
		if applies {
			c.Holds |= h
		}
	}
	hold(condition.Canary, r.Canary == swarmspec.CanaryStandby)
	hold(condition.TaskUnready, r.Unready)
	hold(condition.NodeUnready, nodeUnready)
	hold(condition.Paused, r.State == Paused && !r.Frozen) // a frozen one answers soon
	hold(condition.Paused|condition.Stopped, r.Held && r.Phase.Stops())
	c.Suspended = r.Suspended && r.State.Live() && (r.Held || !r.Phase.Passed())
	switch {
	case r.State == Restarting:
		c.Stop, c.Cause, c.Outage = condition.Restarting, r.cause(), r.excusedExit()
	case r.State != Created && !r.State.Live():
		c.Stop, c.Cause, c.Outage = condition.Ended, r.cause(), r.excusedExit()
	case r.Killed, r.Phase.Stops() && (r.HandedOver || r.Failure() != ""):
		c.Stop = condition.HandedOver
	case r.Phase.Stops():
		c.Stop = condition.Draining
	case r.LimitsRefused != "":
		c.Cause = condition.LimitsRefused
	}
	if c.Stop == condition.Live {
		c.Ports, c.Redirect, c.OOMKill, c.FileLimit = r.Closed, r.Redirect, r.OOMKills > 0, r.FileLimit
		c.App, c.Unprobed, c.Pinned = r.App, r.inheritsNothing(), r.Pinned
		c.Stalled = c.Unhealthy() && r.Load == condition.Stalled
	}
	c.Waived, c.Lasted, c.RoutePort = r.Live.Waived, r.Alone.Lasted, r.RoutePort()
	if r.Rules().Probe.ImageLabel {
		c.Advisory = r.AdvisoryState()
	}
	c.NoListener = r.NoListener // also during its stop, so that the order of its replacement stays
	c.Untouched, c.Snapshots = r.Untouched, strings.Join(r.Snapshots, " ")
	c.Starved, c.Struggled = r.Starved, r.Struggled
	if r.AwaitsProof() {
		r.addProof(&c)
	}
	crashed := c.Cause == condition.Exited && !r.Started.IsZero() // its age would also count its pull and its waits
	if c.Stop == condition.Ended && (r.Alone.Unstated || crashed) {
		c.Ran = max(r.Finished.Sub(r.Started), 1) // 0 would mean that it is unknown
	}
	c.NodeShort = r.NodeShort
	if c.Stop == condition.Live || c.Health == condition.Replaceable {
		c.Overload = r.Overload
	}
	if r.Rules().Probe.WeighsLoad && c.Cause == condition.Unhealthy {
		c.Stalled = r.Load == condition.Stalled // for the restart delay
	}
	return c
}

// AwaitsProof reports whether the task has yet to prove its release.
func (r Record) AwaitsProof() bool { return r.Rules().Rollout.Proves && r.InRollout }

// addProof adds what only the task's rollout needs to know. Other tasks save these writes to the store.
func (r Record) addProof(c *condition.Condition) {
	if r.OwesPass() {
		return
	}
	passesLate := r.Load == condition.Busy
	c.Unconfirmed = c.Stop == condition.Live && r.Unconfirmed && !passesLate
	c.Accepts = c.Stop == condition.Live && r.Phase.Passed() && r.Accepts
	if !r.Struggled {
		c.Confirming = r.Confirming
	}
	if c.Stop == condition.Ended {
		c.Ran = r.Finished.Sub(r.Started)
	}
}

// cause returns why the last run has failed.
func (r Record) cause() condition.Cause {
	switch {
	case reason.MemoryRefused.In(r.Failure()):
	case r.Failure() != "":
		return condition.Unhealthy
	case r.Error == condition.TextMachineRestarted:
		return condition.MachineRestarted
	case r.ExitCode != 0 && r.OOMKilled:
		return condition.OutOfMemory
	case r.ExitCode != 0:
		return condition.Exited
	}
	return condition.NoCause
}

// EndError returns why an ended task has failed, worded as in Docker, or nil. It leaves out the exit code if the
// task was told to stop, because it was unhealthy or the machine was shut down.
func (r Record) EndError() error {
	c, text := r.Condition(false), fmt.Sprintf("%s%d)", condition.TextExited, r.ExitCode)
	switch {
	case c.Cause == condition.Unhealthy:
		text = condition.TextUnhealthy + strings.TrimPrefix(r.Failure(), condition.TextUnhealthy)
	case r.Failure() != "":
		text = r.Failure()
	case c.Cause == condition.MachineRestarted:
		text = condition.TextMachineRestarted
	case c.Cause == condition.OutOfMemory && c.NodeShort:
		text += ": " + condition.TextOutOfMemory + " on its node"
	case c.Cause == condition.OutOfMemory:
		text += ": " + condition.TextOutOfMemory
	case r.ExitCode < 0:
		text += ": " + cmp.Or(r.Error, "exit status lost")
	case r.ExitCode == 0:
		return nil
	}
	return exitError{c.Explain(text), r.ExitCode}
}

// exitError is the failure of a task. Its text becomes Status.Err.
type exitError struct {
	text string
	code int
}

func (e exitError) Error() string { return e.text }

// ExitCode implements SwarmKit's exec.ExitCoder.
func (e exitError) ExitCode() int { return e.code }

// StatusErr returns the Status.Err of a RUNNING task.
func (r Record) StatusErr(c condition.Condition) (text string) {
	switch {
	case c.Stop == condition.Restarting:
		text = fmt.Sprint("restarting without a leader: ", cmp.Or(r.EndError(), errors.New("it has exited")))
	case c.Stop != condition.Live && r.Reason != "":
		text = r.Reason + "; stopping"
	default:
		text = c.Why(r.Reason)
	}
	if text != "" {
		text = condition.TextWithdrawn + strings.TrimPrefix(text, condition.TextWithdrawn)
	}
	if text = cmp.Or(text, r.LimitsRefused); c.Streak {
		text = strings.TrimPrefix(text+"; "+condition.TextStreak, "; ")
	}
	return text
}

// excusedExit returns the outage during which a task has ended by itself.
func (r Record) excusedExit() condition.Outage {
	if r.Phase.Stops() {
		return condition.Outage{}
	}
	return r.Outage
}
