// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/condition"
	"satld/internal/reason"
	"satld/swarmspec"
)

// condition returns what the record says about the container. nodeUnready means that an operator has withdrawn its node.
func (r Record) condition(nodeUnready bool) condition.Condition {
	c := condition.Condition{Outage: r.Outage, Streak: r.Canary != swarmspec.NoCanary && r.failingProbes > 0, Restarts: r.Alone.Own}
	switch {
	case !r.Phase.passed() && r.Ready.Pending && !r.Live.Pending:
		c.Readiness = condition.Pending
	case !r.Phase.passed():
		c.Health = condition.Pending
	case r.failure() != "":
		c.Health = condition.Replaceable
	case r.Phase == phaseUnhealthy && r.Live.Reason == "" && r.Ready.Reason != "":
		c.Readiness = condition.Failing
	case r.Phase == phaseUnhealthy:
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
	switch {
	case r.State == Restarting:
		c.Stop, c.Cause, c.Outage = condition.Restarting, r.cause(), r.excusedExit()
	case r.State != Created && !r.State.Live():
		c.Stop, c.Cause, c.Outage = condition.Ended, r.cause(), r.excusedExit()
	case r.Killed, r.Phase.stops() && (r.HandedOver || r.failure() != ""):
		c.Stop = condition.HandedOver
	case r.Phase.stops():
		c.Stop = condition.Draining
	case r.limitsRefused != "":
		c.Cause = condition.LimitsRefused
	}
	return c
}

// cause returns why the last run has failed.
func (r Record) cause() condition.Cause {
	switch {
	case reason.MemoryRefused.In(r.failure()):
	case r.failure() != "":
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

// endError returns why an ended task has failed, worded as in Docker, or nil. It leaves out the exit code if the
// task was told to stop, because it was unhealthy or the machine was shut down.
func (r Record) endError() error {
	c, text := r.condition(false), fmt.Sprintf("%s%d)", condition.TextExited, r.ExitCode)
	switch {
	case c.Cause == condition.Unhealthy:
		text = condition.TextUnhealthy + strings.TrimPrefix(r.failure(), condition.TextUnhealthy)
	case r.failure() != "":
		text = r.failure()
	case c.Cause == condition.MachineRestarted:
		text = condition.TextMachineRestarted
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

// statusErr returns the Status.Err of a RUNNING task. Leaders of earlier releases take it for withdrawn by the first word.
func (r Record) statusErr(c condition.Condition) (text string) {
	switch {
	case c.Stop == condition.Restarting:
		text = fmt.Sprint("restarting without a leader: ", cmp.Or(r.endError(), errors.New("it has exited")))
	case c.Stop != condition.Live && r.Reason != "":
		text = r.Reason + "; stopping"
	default:
		text = c.Why(r.Reason)
	}
	if text != "" {
		text = condition.TextWithdrawn + strings.TrimPrefix(text, condition.TextWithdrawn)
	}
	if text = cmp.Or(text, r.limitsRefused); c.Streak {
		text = strings.TrimPrefix(text+"; "+condition.TextStreak, "; ")
	}
	return text
}

// TaskStatus returns the status that this node would give the task, once it has started.
func (s Snapshot) TaskStatus() api.TaskStatus {
	status := api.TaskStatus{State: api.TaskStateRunning, Err: s.NotServing}
	switch c := s.Condition; {
	case c.Stop >= condition.Ended:
		status.State, status.Err, status.Timestamp = api.TaskStateFailed, s.ended, ptypes.MustTimestampProto(s.Finished)
		status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{ContainerID: s.ID, ExitCode: int32(s.ExitCode)}}
		if s.ended == "" {
			status.State = api.TaskStateCompleted
		}
	case !c.Passed():
		status.State, status.Err = api.TaskStateStarting, ""
	}
	s.Condition.Put(&status)
	return status
}
