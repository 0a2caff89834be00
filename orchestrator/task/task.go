// SPDX-License-Identifier: BSD-2-Clause

// Package task reads what a single stored task says about itself. What also depends on its service or its node is in package snapshot.
package task

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/jobrun"
	"satld/internal/model/liveness"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// ListenLimit is how long a new task without a probe may take to open a published port. It is the derived start limit.
const ListenLimit = 5 * time.Minute

// ClockSkew is how far a node's clock may differ from the leader's before its timestamps are ignored.
const ClockSkew = time.Minute

// StableAfter is how long a task must run after failures for its slot to have recovered.
const StableAfter = time.Minute

// Since returns when a task reached its present status. It prefers the node's
// own timestamp, which stays the same when a new leader hears the status again,
// unless the node's clock is wrong.
func Since(t *api.Task) time.Time {
	own, applied := swarmspec.Time(t.Status.Timestamp), swarmspec.Time(t.Status.AppliedAt)
	if own.IsZero() || !applied.IsZero() && (own.After(applied) || applied.Sub(own) > ClockSkew) {
		return applied
	}
	return own
}

// Entered returns when a task reached its status. Unlike Since, it stays when a new leader hears that much later.
func Entered(t *api.Task) time.Time {
	at := Since(t)
	if own := swarmspec.Time(t.Status.Timestamp); own.After(CreatedAt(t)) && own.Before(at) {
		return own
	}
	return at
}

// CreatedAt returns when a task was created.
func CreatedAt(t *api.Task) time.Time { return swarmspec.Time(t.Meta.CreatedAt) }

// StartedAt returns when a task was due to start. Unlike Since, it stays when the daemon of its node restarts.
func StartedAt(t *api.Task) time.Time { return loop.Later(CreatedAt(t), taskstate.Of(t).Restart.DueAt) }

// LacksAnswerSince returns since when a task has not answered the health label of its image, or the time of its status
// if the clock of its node is wrong.
func LacksAnswerSince(t *api.Task) time.Time {
	own, reported := condition.Of(t).Advisory.Since, Since(t)
	if own.Before(CreatedAt(t).Add(-ClockSkew)) || own.After(reported) {
		return reported
	}
	return own
}

// NewestFirst orders tasks by their creation.
func NewestFirst(a, b *api.Task) int {
	return cmp.Or(CreatedAt(b).Compare(CreatedAt(a)), strings.Compare(b.ID, a.ID))
}

// A task is allocated, awaits the scheduler, is placed, is prepared, starts, runs and ends. Its role is Pending until it starts.

// AwaitsScheduler reports whether a task has its addresses and volumes, but is not placed yet.
func AwaitsScheduler(t *api.Task) bool { return t.Status.State == api.TaskStatePending }

// Placed reports whether the scheduler has given a task to a node, or the task has ended.
func Placed(t *api.Task) bool { return t.Status.State >= api.TaskStateAssigned }

// Prepared reports whether the node of a task has all that its start needs, or the task has ended.
func Prepared(t *api.Task) bool { return t.Status.State >= api.TaskStateReady }

// Ended reports whether a task will never run again.
func Ended(t *api.Task) bool { return t.Status.State > api.TaskStateRunning }

// Occupies reports whether a node prepares or runs a task.
func Occupies(t *api.Task) bool { return Placed(t) && !Ended(t) }

// ToldToWait reports whether a task is to be prepared, but not to start yet.
func ToldToWait(t *api.Task) bool { return t.DesiredState < api.TaskStateRunning }

// ToldToStop reports whether a task of a service should no longer run. For one of a job, see Canceled.
func ToldToStop(t *api.Task) bool { return t.DesiredState > api.TaskStateRunning }

// Canceled is ToldToStop for any task. It is false for one of a job that was told to run to its end.
func Canceled(t *api.Task) bool { return t.DesiredState > api.TaskStateCompleted }

// MarkedForRemoval reports whether a task was told to stop, and is deleted once it has.
func MarkedForRemoval(t *api.Task) bool { return t.DesiredState >= api.TaskStateRemove }

// Live reports whether a task should run, whether or not it does, and is not absent.
func Live(t *api.Task) bool { return !ToldToStop(t) && !liveness.Absent(t) }

// StoppedByItself reports whether a task has ended, also on a signal from its node, and neither
// the loss of its machine nor SwarmKit's constraint enforcer was the cause.
func StoppedByItself(t *api.Task) bool {
	return t.Status.State == api.TaskStateShutdown || EndedByItself(t)
}

// EndedByItself reports whether a task has failed or completed, and neither its node nor the cluster was the cause.
func EndedByItself(t *api.Task) bool {
	switch t.Status.State {
	case api.TaskStateCompleted:
		return true
	case api.TaskStateFailed:
		return condition.Of(t).Cause != condition.MachineRestarted
	case api.TaskStateRejected:
		return condition.Of(t).Cause != condition.Evicted
	}
	return false
}

// EndedByNode returns how its node has cut a task short, or "" if the task has failed by itself.
func EndedByNode(t *api.Task) string {
	switch {
	case t.Status.State == api.TaskStateOrphaned:
		return "its node was lost, so its result is unknown"
	case t.Status.State == api.TaskStateShutdown:
		return "its node has stopped it"
	case !EndedByItself(t):
		return cmp.Or(t.Status.Err, condition.TextMachineRestarted)
	}
	return ""
}

// Served reports whether a task that has ended by itself was RUNNING before, so that it had passed its probe.
func Served(t *api.Task) bool {
	return t.Status.State == api.TaskStateCompleted || condition.Of(t).Passed()
}

// FailingSince returns when the series of failures began that a task ends or follows. It returns the
// zero time for a task that has not failed and replaces none that has.
func FailingSince(t *api.Task) time.Time {
	began := taskstate.Of(t).Restart.FailingSince
	if !EndedByItself(t) {
		return began
	}
	if began.IsZero() {
		// It is the first to fail.
		if Served(t) {
			return Since(t)
		}
		return CreatedAt(t)
	}
	if WasStable(t) {
		return Since(t)
	}
	return began
}

// WasStable reports whether a task that has ended had served for long enough to end a series of failures.
func WasStable(t *api.Task) bool { return Served(t) && Since(t).Sub(StartedAt(t)) >= StableAfter }

// RestartsCompleted reports whether a task's policy replaces it even after exit code 0.
func RestartsCompleted(t *api.Task) bool { return restart.PolicyOf(t).Allows(true) }

// End returns why the restart policy gives a task that has ended no successor, or NoEnd if it
// allows one. It does not look at the budget.
func End(t *api.Task) taskstate.End {
	p := restart.PolicyOf(t)
	switch {
	case p.Allows(t.Status.State == api.TaskStateCompleted):
		return taskstate.NoEnd
	case p.Condition == api.RestartOnNone:
		return taskstate.NeverRestarted
	}
	return taskstate.Completed
}

// FindsNoNode reports whether the allocator or the scheduler has said why it cannot place a task.
func FindsNoNode(t *api.Task) bool { return !Placed(t) && t.Status.Err != "" }

// PendingFor reports whether the scheduler finds no node for a task, for one of some reasons among others.
func PendingFor(t *api.Task, kinds taskstate.Refusals) bool {
	return AwaitsScheduler(t) && taskstate.Of(t).Placement.Refusals.Has(kinds)
}

// LacksRoom reports whether other tasks have what a task needs to get a node.
func LacksRoom(t *api.Task) bool {
	return PendingFor(t, taskstate.PortInUse|taskstate.NoResources|taskstate.NodeLimitReached)
}

// Limits of a start. See docs/reference/health/rollouts.md.
const (
	// PendingLimit bounds how long a task waits for a node or for a port, once the reason is known.
	PendingLimit = time.Minute
	// PrepareLimit bounds pulling the image and creating the container. It starts
	// again each time the node reports that the image is still arriving.
	PrepareLimit = 10 * time.Minute
	// StartLimit bounds the start itself, without the time that its probe needs.
	StartLimit = time.Minute
	// WithdrawnLimit bounds how long a task that once passed its probe may be
	// withdrawn because it is unhealthy. Most tasks are replaced earlier, but
	// satl.health.action=unroute turns replacement off. It also bounds the wait
	// for a new task whose container a client has stopped.
	WithdrawnLimit = 10 * time.Minute
)

// StartBound returns how long a task may be STARTING: the longest time until
// its first pass, plus the time to set up the container and its probes.
func StartBound(t *api.Task) time.Duration {
	p, err := healthcheck.Resolve(healthcheck.SpecOf(t))
	if err != nil {
		return StartLimit // the API refuses invalid settings
	}
	limit := StartLimit + max(p.StartTimeout, healthcheck.ReportedStart(t))
	if p.GatesRunning && len(swarmspec.RequiredBy(t)) > 0 {
		limit += healthcheck.MaxPatience // a required service may hang unnoticed for so long
	}
	return limit
}

// stopSlack is how long a stop may take in addition to its long waits: for the
// announcement to other nodes, the withdrawal, the kill and the reports.
const stopSlack = time.Minute

// StopBound returns the longest that others wait for a task that was told to
// stop. Any task may be in a pool, that of its service's virtual IP.
func StopBound(t *api.Task) time.Duration {
	drain, _, _ := healthcheck.Drain(t.ServiceAnnotations.Labels) // the API refuses invalid labels
	return plus(plus(UnhealthyStopBound(t), healthcheck.PoolWait), drain)
}

// UnhealthyStopBound returns the longest stop of an unhealthy task, which is not drained.
func UnhealthyStopBound(t *api.Task) time.Duration {
	grace := 10 * time.Second
	if c := t.Spec.GetContainer(); c != nil {
		if g := c.StopGracePeriod; g.GetSeconds() < 0 || g.GetNanos() < 0 { // it never ends
			return math.MaxInt64
		}
		grace = restart.Duration(c.StopGracePeriod, grace)
	}
	return plus(stopSlack, grace)
}

// plus adds two durations that are not negative, without overflow.
func plus(a, b time.Duration) time.Duration { return a + min(b, math.MaxInt64-a) }

// Name returns the name of a task for messages: "shop_db.1", or the service's name if that is global.
func Name(t *api.Task) string {
	if t.Slot == 0 {
		return t.ServiceAnnotations.Name
	}
	return fmt.Sprintf("%s.%d", t.ServiceAnnotations.Name, t.Slot)
}

// Describe returns why a task failed: its error, which includes the output of
// the last probe, and its exit code, unless that is 0.
func Describe(t *api.Task) string {
	text := cmp.Or(taskstate.Of(t).Rollout.FailureReason, jobrun.Interruption(t), strings.TrimSpace(t.Status.Err))
	if text == "" && t.Status.State == api.TaskStateCompleted {
		text = "exited with code 0" // SwarmKit only says "finished"
	}
	text = cmp.Or(text, t.Status.Message)
	if c := t.Status.GetContainer(); c != nil && Ended(t) && c.ExitCode != 0 {
		if namesCode := strings.Contains(text, fmt.Sprintf("exit (%d)", c.ExitCode)); !namesCode {
			text += fmt.Sprintf(" (exit code %d)", c.ExitCode)
		}
	}
	if t.Slot != 0 {
		return fmt.Sprintf("slot %d: %s", t.Slot, text)
	}
	return text
}

// Overdue describes a task that did not start within its limit.
func Overdue(t *api.Task, limit time.Duration) string {
	text := fmt.Sprintf("still %s after %s", strings.ToLower(t.Status.State.String()), ShortDuration(limit))
	if t.Status.State == api.TaskStateStarting && t.Status.Err == "" {
		return text + ": it has not passed its probes"
	}
	if condition.Of(t).Unconfirmed && t.Status.Err == "" {
		return text + ": it has not passed its probes again"
	}
	if LabelObjects(t) && t.Status.Err == "" {
		return fmt.Sprintf("after %s, %s", ShortDuration(limit), condition.Of(t).Advisory.Text())
	}
	ports := condition.Of(t).Ports
	if ports != nil && len(ports.Closed) > 0 && t.Status.Err == "" {
		return ports.Closed[0].Lack() + " after " + ShortDuration(limit)
	}
	if detail := cmp.Or(t.Status.Err, t.Status.Message); detail != "" {
		text += ": " + detail
	}
	return text
}

// LabelObjects reports whether the health label of its image speaks against a task, and closed ports do not explain that.
func LabelObjects(t *api.Task) bool {
	c := condition.Of(t)
	noPortOpen := c.Ports != nil && !c.Ports.Some
	return c.Advisory.Objects() && !noPortOpen
}

// ShortDuration formats a duration without trailing zero units: 1m, not 1m0s.
func ShortDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// DescribeBudget describes a used-up restart budget: "3 attempts in 1m".
func DescribeBudget(p restart.Policy) string {
	text := fmt.Sprintf("%d attempts", p.Max)
	if p.Max == 1 {
		text = "1 attempt"
	}
	if p.Window > 0 {
		text += " in " + ShortDuration(p.Window)
	}
	return text
}
