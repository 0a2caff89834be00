// SPDX-License-Identifier: BSD-2-Clause

// Package taskstate has the typed state that the leader keeps about a task, and its stored form.
//
// That state must survive a change of leader, and SwarmKit's task has no fields for it. So the store holds it in
// the task's labels. Of decodes them, and Update is the only code that writes them: see labels.go.
package taskstate

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
)

// State is what the leader has recorded about a task. The zero value is that of a new task. A zero time means
// that the event has not happened. Texts that give a reason are for people: decisions depend only on whether there is one.
type State struct {
	Restart   Restart
	Rollout   Rollout
	Stop      Stop
	Drain     Drain
	Rebalance Rebalance
	Placement Placement
	Resize    Resize
	Volume    Volume
	Origin    Origin
	Job       Job

	// Awaits has the names of the services that the task waits for before it starts.
	Awaits []string
	// Absent is set when the task gives up its slot because its node is Down. It only counts until
	// the task is told to stop: see liveness.Absent.
	Absent bool
}

// Restart is a task's place in the series of restarts of its slot.
type Restart struct {
	// Used is what its predecessors have used of the restart budget. Used.Last is not stored.
	Used restart.Tally
	// DueAt is the earliest start of a task in desired state READY: the end of its predecessor plus the restart delay.
	DueAt time.Time
	// FailingSince is when the series of failures began that the slot has not recovered from.
	FailingSince time.Time
	// ExcusedBy is set on an ended task whose failure has not counted, and names the dependency that was not up yet.
	ExcusedBy string
	// Lasted is set if its service may complete, but one of its tasks has run for longer than facts.BriefRun.
	Lasted bool
	// End is why the restart policy gives the task no successor.
	End End
	// ExhaustedBudget describes the budget, if the task gets no successor because that is exhausted: "3 attempts in 1m".
	ExhaustedBudget string
}

// Exhausted reports whether the task is the last of a slot whose restart budget is exhausted.
func (r *Restart) Exhausted() bool { return r.ExhaustedBudget != "" }

// Final reports whether the restart policy or the budget has given the task no successor.
func (r *Restart) Final() bool { return r.End != NoEnd || r.Exhausted() }

// End is why the restart policy gives a task that has ended no successor.
type End int

// The reasons for that.
const (
	NoEnd          End = iota // the policy allows a successor, or the task has not ended
	NeverRestarted            // the policy's condition is "none"
	Completed                 // the task has exited with 0, and the condition is "on-failure"
)

// Rollout is a task's part in rollouts. A restart hands ID, ProvenAt, FailedIn and Pace to the successor.
type Rollout struct {
	// ID is the rollout that created the task.
	ID rolloutstate.ID
	// ProvenAt is when the task had served for the monitoring window.
	ProvenAt time.Time
	// FailedIn is the rollout in which the task failed.
	FailedIn rolloutstate.ID
	// FailureReason is why the task counts as failed although it has not ended.
	FailureReason string
	// Pace is set if satld has chosen how many tasks start with this one.
	Pace Pace
	// Canary is set until the task is promoted.
	Canary Canary
	// PromotedAt is set on a canary that was healthy at its promotion. It needs no monitoring window.
	PromotedAt time.Time
	// Replaces is the ID of the old task that leaves traffic while this one serves. It is set until that and the rollout have ended.
	Replaces string
	// DataOf is the ID of the last task that has served on the same data with another image or command. It is set if
	// a rollback depends on whether this task changes that data.
	DataOf string
	// DataFits is the program of that task, if no other one had changed the data when this task was created.
	DataFits Program
}

// Pace is how a rollout starts a task.
type Pace string

// The paces. They are stored, so they never change.
const (
	Unpaced  Pace = ""
	InWave   Pace = "wave"       // with others, after the proof of its release
	OneByOne Pace = "one-by-one" // it has failed in a wave, or follows such a failure
)

// Program identifies an image and a command.
type Program string

// Canary is the kind of a canary, with the values of swarmspec.CanaryTraffic.
type Canary string

// NoCanary is the Canary of an ordinary task.
const NoCanary Canary = ""

// Proven reports whether the task, or a predecessor, has served for the monitoring window of its rollout.
func (r *Rollout) Proven() bool { return !r.ProvenAt.IsZero() }

// Unproven reports whether the task comes from a rollout and is not proven yet.
func (r *Rollout) Unproven() bool { return r.ID != "" && !r.Proven() }

// Failed reports whether the task, or a predecessor, has failed in any rollout.
func (r *Rollout) Failed() bool { return r.FailedIn != "" }

// Promoted reports whether the task was a healthy canary, and was promoted.
func (r *Rollout) Promoted() bool { return !r.PromotedAt.IsZero() }

// Fail records a failure in a rollout. A proof that the task has inherited no longer holds.
func (r *Rollout) Fail(in rolloutstate.ID) { r.FailedIn, r.ProvenAt = in, time.Time{} }

// Stop is what the leader has decided about the stop of a task.
type Stop struct {
	// OrderedAt is when the task was told to stop, or when that order was taken back.
	OrderedAt time.Time
	// GrantedAt is when its node was allowed to replace it, because it is unhealthy.
	GrantedAt time.Time
	// Misplaced is set if it was stopped because its node has ceased to meet its constraints.
	Misplaced bool
	// Evicted is set if it was stopped because another task needs its room.
	Evicted bool
	// Suspended is set while its service is stopped. Its node then keeps its container, and does not run it.
	Suspended bool
}

// Drain is a task's part in the drain or shutdown of a node.
type Drain struct {
	// Since is when the task's node was found to be drained.
	Since time.Time
	// StandInFailedAt is when the task's last stand-in failed, and StandInError is why.
	StandInFailedAt time.Time
	StandInError    string
	// Stays tells a node that shuts down that no stand-in will serve before the task has ended.
	Stays bool

	// StandsInFor is set on a stand-in, and is the ID of the task that it is to take over from.
	StandsInFor string
	// Relocated is set on a stand-in that took over before it ran.
	Relocated bool
}

// Rebalance is a task's part in a move to a node with fewer tasks.
type Rebalance struct {
	// Replaces is set on the new task until the move ends, and is the ID of the old one.
	Replaces string
	// NodeID is the target of the move. A constraint binds the task to it, but not its successors.
	NodeID string
	// FailedAt is when a move of this task failed.
	FailedAt time.Time
}

// Placement is what the scheduler and the orchestrator tell each other about a task that has not started.
type Placement struct {
	// Refusals are why the task gets no node.
	Refusals Refusals
	// InPlace lets it be prepared in the room of the other tasks of its slot. It starts only after them.
	InPlace bool
}

// Waits reports whether InPlace still applies to its task, which the leader of an earlier release may have started.
func (p Placement) Waits(t *api.Task) bool { return p.InPlace && t.DesiredState == api.TaskStateReady }

// Refusals is a set of reasons why nodes cannot take a task.
type Refusals uint64

// The refusals. They are stored as a number, so their order never changes.
const (
	NodeUnavailable Refusals = 1 << iota
	NoResources
	NoPlugin
	ConstraintsUnmet
	WrongPlatform
	PortInUse
	NodeLimitReached
)

// Has reports whether the set has any of some refusals.
func (r Refusals) Has(some Refusals) bool { return r&some != 0 }

// Resize is the outcome of changes of a running task's limits. Each field may be nil.
type Resize struct {
	// Previous has the limits from before the last change.
	Previous *Limits
	// Refused has limits that the task could not get.
	Refused *Limits
}

// Limits are the limits that can change while a task runs. Zero is no limit.
type Limits struct{ MemoryBytes, NanoCPUs, Pids int64 }

// Volume is what the allocator has decided about a task with data.
type Volume struct {
	// Name is the volume that decides where the task runs, or that it waits for. For a bind mount it is the path of the directory.
	Name string
	// NodeID is the node that has the volume, and Hostname is its name. A constraint binds the task to it.
	NodeID   string
	Hostname string
	// LostReason is why the task must be replaced: its volume moves, or is on another node. That costs no restart budget.
	LostReason string
}

// Lost reports whether the task must be replaced because of its volume.
func (v *Volume) Lost() bool { return v.LostReason != "" }

// Origin keeps what the leader has changed in a task's copy of its service's spec.
type Origin struct {
	// SpecVersion, unless it is nil, counts instead of the task's own field.
	SpecVersion *api.Version
	// PlatformsChanged is set if the task may run on other platforms than those of the spec, which are then in Platforms.
	PlatformsChanged bool
	Platforms        []*api.Platform
}

// Job is the state of an attempt of a job.
type Job struct {
	// RunBeganAt is when the first task of the run was told to start.
	RunBeganAt time.Time
	// Interruption is why the attempt was cut short by something other than its program.
	Interruption string
	// TimedOut is set if that was the job's timeout.
	TimedOut bool
}
