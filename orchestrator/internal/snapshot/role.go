// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"math"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/model/condition"
	"satld/internal/model/jobrun"
	"satld/internal/model/revision"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// Role is how far a service can rely on a task. A higher role is worth more.
type Role int

// The roles, from the lowest.
const (
	NoTask    Role = iota // the best role in an empty list
	Ended                 // it will never run again
	Pending               // it waits for a node or for its start, or is being prepared
	Starting              // it has not passed its probe yet
	Withdrawn             // it runs without traffic
	Leaving               // its status says that it serves, but it was told to stop, or an operator has taken it or its node away
	Silent                // it served, or was about to, when its node was last heard
	OnTrial               // it serves, as a canary or before it is proven
	Serving               // it serves
)

// roles gives each task its role: the first row that applies. Task.Reported comes from the rows that only read the status.
// No row may read what classify sets.
//
// For example, a task that was RUNNING and healthy when its node went down is Silent, and its reported role is Serving.
// A scale-down prefers it to a Starting one, but no other stop relies on it.
var roles = [...]struct {
	role     Role
	byStatus bool
	applies  func(*Task) bool
}{
	{Ended, true, func(t *Task) bool { return task.Ended(t.Task) }},
	{Silent, false, func(t *Task) bool { return isWanted(t) && mayServeUnheard(t) }},
	{Pending, true, func(t *Task) bool { return t.Status.State < api.TaskStateStarting }},
	{Starting, true, func(t *Task) bool { return t.Status.State == api.TaskStateStarting }},
	{Withdrawn, true, func(t *Task) bool { return !condition.Serving(t.Task) }},
	{Leaving, false, func(t *Task) bool { return !isWanted(t) }},
	{OnTrial, false, func(t *Task) bool { return t.IsCanary() || t.Unproven() && !needsNoProof(t) }},
	{Serving, true, func(*Task) bool { return true }},
}

// departures gives each task the causes for which it has to go: all rows that apply. An outdated task on a draining node has two.
var departures = [...]struct {
	cause   cause.Cause
	applies func(*Task) bool
}{
	{cause.VolumeLost, func(t *Task) bool { return t.State.Volume.Lost() }},
	{cause.Absence, func(t *Task) bool { return t.Absent() }},
	{cause.Recalled, func(t *Task) bool { return t.Absent() && !t.State.Stop.OrderedAt.IsZero() }},
	{cause.Update, func(t *Task) bool { return t.Outdated }},
	{cause.Drain, func(t *Task) bool { return view.Draining(t.Node) }},
	{cause.Shutdown, func(t *Task) bool { return swarmspec.ShutsDown(t.Node) }},
	{cause.Misplaced, isMisplaced},
	{cause.Ineligible, isIneligible},
}

// ReportedRole returns Task.Reported, also for a task of another service.
func ReportedRole(stored *api.Task) Role {
	t := &Task{Task: stored}
	for _, row := range roles {
		if row.byStatus && row.applies(t) {
			return row.role
		}
	}
	return NoTask
}

func roleOf(t *Task) Role {
	for _, row := range roles {
		if row.byStatus && row.role == t.Reported || !row.byStatus && row.applies(t) {
			return row.role
		}
	}
	return NoTask
}

// classify sets the fields of a task that depend on its service.
func classify(t *Task) {
	t.Role = roleOf(t)
	for _, row := range departures {
		if row.applies(t) {
			t.Causes = t.Causes.With(row.cause)
		}
	}
	t.Attempt = isAttempt(t)
	t.Lingers = lingers(t)
	t.Lost = lossOf(t)
}

// isWanted reports whether a task is meant to get traffic.
func isWanted(t *Task) bool {
	return t.Node != nil && t.ToldToRun() && !t.HeldBack() && !t.State.Stop.Suspended
}

// mayServeUnheard reports whether only its node knows if a task serves.
func mayServeUnheard(t *Task) bool {
	switch t.Reported {
	case Serving:
		return !t.Reachable() || t.Absent()
	case Withdrawn: // it may have recovered
		return t.AwaitsReport() && condition.Of(t.Task).Traffic() == condition.Fallback
	}
	return t.MayHaveStarted()
}

// needsNoProof reports whether a new task is as good as an old one, because the rollout is about to stop
// all old ones at once. A service that is scaled down to that point keeps the new task, and so keeps serving.
func needsNoProof(t *Task) bool {
	r := &t.s.Rollout
	stopsFirst := r.Active() && !r.Overlaps
	if !stopsFirst || t.s.Global {
		return false
	}
	if t.Outdated || t.State.Rollout.Failed() {
		return false
	}
	return int(min(t.s.Replicas, math.MaxInt32)) <= r.Config.AtATime()
}

// isMisplaced reports whether an active node has ceased to meet the constraints of a task that it runs. New
// constraints do not count against an old task, because its update may yet fail.
func isMisplaced(t *Task) bool {
	if t.Node == nil || t.Node.Spec.Availability != api.NodeAvailabilityActive || !task.Occupies(t.Task) {
		return false
	}
	return !placement.Allows(t.s.Service.Spec.Task.Placement, t.Node) && !placement.Allows(t.OwnSpec().Placement, t.Node)
}

// isIneligible reports whether the spec of a global service excludes the node of a task that should run.
func isIneligible(t *Task) bool {
	if !t.s.Global || t.Node == nil || task.ToldToStop(t.Task) {
		return false
	}
	return !placement.Allows(t.s.Service.Spec.Task.Placement, t.Node)
}

// isAttempt reports whether a task of a migration was told to start, and is still wanted.
func isAttempt(t *Task) bool {
	if !t.s.Migration || !t.Live || jobrun.Waits(t.Task) {
		return false
	}
	if t.ForcedOut() || t.replacesAnother() {
		return false
	}
	return !t.Outdated || beganAsMigration(t)
}

// beganAsMigration reports whether an old task is meant to end. The service may have been a server until now.
func beganAsMigration(t *Task) bool {
	if traits.TaskLifetime(t.Task) == traits.Migration {
		return true
	}
	version := t.Version()
	if version == nil {
		return false
	}
	own := revision.Read(t.s.Tx, t.s.Service).Having(version.Index)
	return own != nil && specs.MayMigrate(own.Spec)
}

// lingers reports whether a task keeps running for now although its node is drained. One that
// can move waits for its stand-in. The others stop last, because those that move may need them.
func lingers(t *Task) bool {
	if !t.MayLinger() {
		return false
	}
	nodeIsBusy := t.Has(cause.Shutdown) || t.s.Vacating[t.NodeID]
	return nodeIsBusy || t.StaysHeld() || view.CanMove(t.s.Service, t.Task, t.s.Nodes)
}

// lossOf returns Task.Lost.
func lossOf(t *Task) cause.Cause {
	switch {
	case t.MustFinish():
		return cause.None // the rules of jobs apply
	case t.Has(cause.VolumeLost):
		return cause.VolumeLost
	case t.Has(cause.Misplaced):
		return cause.Misplaced
	case t.NodeID != "" && swarm.InvalidNode(t.Node) && !t.Lingers:
		return cause.NodeLost
	}
	return cause.None
}
