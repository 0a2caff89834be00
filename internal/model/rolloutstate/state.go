// SPDX-License-Identifier: BSD-2-Clause

// Package rolloutstate has the typed state of a service's rollout, and its stored form.
//
// The store holds it in SwarmKit's UpdateStatus, which has fewer states than a rollout has phases. The
// start of its message tells the phases apart. Only this package writes or parses that text: see status.go.
package rolloutstate

import (
	"strconv"
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// Patience is how long a service may show what is normal during a start, or is left of its earlier version.
const Patience = 10 * time.Second

// Phase is how far a rollout has come.
type Phase int

// The phases of an update, of a job, and of a rollback.
const (
	NotBegun          Phase = iota // the service has no status: it is new, or was updated a moment ago
	Unknown                        // the status has a state that no release writes
	Updating                       // tasks are replaced
	SparingLastTask                // an old task stays until another one serves
	StartingCanaries               // not all canaries are healthy yet
	WatchingCanaries               // the canaries wait for their automatic promotion
	AwaitingPromotion              // the canaries wait for an operator
	AwaitingJob                    // no task starts until a job has completed
	PausedByJob                    // waiting for a job does not help
	Paused                         // too many tasks have failed
	Completed

	KeptRun          // the spec was stored without a new run
	AwaitingSchedule // the first run is left to the schedule

	RollingBack
	RollbackPaused
	RolledBack
)

// String implements fmt.Stringer.
func (p Phase) String() string {
	return [...]string{
		"not begun", "unknown", "updating", "sparing the last task", "starting canaries", "watching canaries", "awaiting promotion",
		"awaiting a job", "paused by a job", "paused", "completed", "kept its run", "awaiting its schedule",
		"rolling back", "rollback paused", "rolled back",
	}[p]
}

// Trigger is what has begun a rollback.
type Trigger int

// The triggers of a rollback. The stored form keeps Requested only while it runs, and neither while it is paused.
const (
	NoTrigger Trigger = iota
	Requested         // by a client
	Automatic         // by the failure of an update
)

// State is the state of a service's rollout. The zero value is that of a service without a status.
type State struct {
	Phase       Phase
	StartedAt   time.Time
	CompletedAt time.Time
	Trigger     Trigger
	// Job is the job in AwaitingJob and PausedByJob, as the service's start order names it.
	Job string
	// Detail continues the message of the phase. It is for people: no decision depends on it.
	Detail string
	// AwaitedMembers names the replicas without which the next stop would cost the majority. It is for people too.
	AwaitedMembers string
}

// Enter returns the state of the same rollout in another phase.
func (s State) Enter(phase Phase, detail string) State {
	return State{Phase: phase, StartedAt: s.StartedAt, CompletedAt: s.CompletedAt, Detail: detail}
}

// Active reports whether the rollout is under way. That includes AwaitingPromotion, in which a canary can still fail.
func (s State) Active() bool {
	switch s.Phase {
	case Updating, SparingLastTask, StartingCanaries, WatchingCanaries, AwaitingPromotion, AwaitingJob, RollingBack:
		return true
	}
	return false
}

// Advancing reports whether the rollout is under way, and needs no operator to go on.
func (s State) Advancing() bool { return s.Active() && s.Phase != AwaitingPromotion }

// Paused reports whether the rollout has stopped after a failure.
func (s State) Paused() bool {
	switch s.Phase {
	case Paused, PausedByJob, RollbackPaused:
		return true
	}
	return false
}

// Unfinished reports whether the rollout is active or paused.
func (s State) Unfinished() bool { return s.Active() || s.Paused() }

// Completed reports whether an update has come to its end. That of a job does so at once.
func (s State) Completed() bool {
	return s.Phase == Completed || s.Phase == KeptRun || s.Phase == AwaitingSchedule
}

// Settled reports whether no rollout has begun, or the last one has come to its end.
func (s State) Settled() bool { return s.Phase == NotBegun || s.Completed() || s.Phase == RolledBack }

// IsRollback reports whether the rollout returns, or has returned, to an earlier spec.
func (s State) IsRollback() bool {
	switch s.Phase {
	case RollingBack, RollbackPaused, RolledBack:
		return true
	}
	return false
}

// Undone reports whether a failed update has been rolled back, and that rollback has completed.
func (s State) Undone() bool { return s.Phase == RolledBack && s.Trigger == Automatic }

// InCanaryPhase reports whether the update waits for its canaries or for their promotion.
func (s State) InCanaryPhase() bool {
	switch s.Phase {
	case StartingCanaries, WatchingCanaries, AwaitingPromotion:
		return true
	}
	return false
}

// HeldByJob reports whether the update waits for a job, or is paused by one.
func (s State) HeldByJob() bool { return s.Phase == AwaitingJob || s.Phase == PausedByJob }

// ID identifies a rollout on its tasks. IDs are compared, never parsed. The zero value is no rollout.
type ID string

// IDFor returns the ID of the rollout that leads to a spec version, which may be nil: "2006-01-02T15:04:05Z/42".
// A rollout that has not begun has none.
func (s State) IDFor(version *api.Version) ID {
	if s.StartedAt.IsZero() {
		return ""
	}
	id := s.StartedAt.UTC().Format(time.RFC3339Nano)
	if version != nil {
		id += "/" + strconv.FormatUint(version.Index, 10)
	}
	return ID(id)
}

// CanaryPhase returns the ID that a rollout has until its canaries are promoted.
func (id ID) CanaryPhase() ID { return id + "/canary" }
