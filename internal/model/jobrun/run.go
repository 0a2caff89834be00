// SPDX-License-Identifier: BSD-2-Clause

// Package jobrun derives the state of a job's run from the job and its tasks. The orchestrator plans with
// it, and the API reports it.
//
// A run consists of the tasks that share a JobIteration. It has a slot for each completion of a replicated job, or
// for each node of a global one. Each task of a slot is one attempt.
//
// Rules: docs/reference/jobs.md.
package jobrun

import (
	"cmp"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
)

// defaultRetries is how many retries may fail before a run without MaxAttempts counts as failed.
const defaultRetries = 2

// Key identifies a slot: by number, or by node for a global job.
type Key struct {
	Number uint64
	Node   string
}

// KeyOf returns the slot of a job's task.
func KeyOf(job *api.Service, t *api.Task) Key {
	if job.Spec.GetGlobalJob() != nil {
		return Key{Node: t.NodeID}
	}
	return Key{Number: t.Slot}
}

// Slot is one part of a run.
type Slot struct {
	Completed bool
	// Attempt is the task that waits or runs, or whose failure the leader has yet to act on. It may be nil.
	Attempt *api.Task
	// Failure is the last attempt that failed, or nil.
	Failure *api.Task
	// Retries counts the attempts that failed by themselves before Failure, including those that were deleted.
	Retries uint64
}

// open reports whether the slot may still complete.
func (s *Slot) open() bool { return !s.Completed && s.Attempt != nil }

// failed reports whether the slot has used up its attempts. Without MaxAttempts, it is retried all the same.
func (s *Slot) failed() bool {
	if s.Completed || s.Failure == nil {
		return false
	}
	policy := restart.PolicyOf(s.Failure)
	if s.Attempt == nil || policy.Condition == api.RestartOnNone {
		return true
	}
	return Interruption(s.Failure) == "" && s.Retries >= cmp.Or(policy.Max, defaultRetries)
}

// Run is one run of a job.
type Run struct {
	Job   *api.Service
	Tasks []*api.Task // oldest first, without those marked for removal
	Slots map[Key]*Slot
}

// Of returns the current run of a job with these tasks.
func Of(job *api.Service, tasks []*api.Task) Run {
	return numbered(job, tasks, Number(job))
}

func numbered(job *api.Service, tasks []*api.Task, number uint64) Run {
	r := Run{Job: job, Slots: map[Key]*Slot{}}
	for _, t := range tasks {
		if numberOf(t) == number && t.DesiredState < api.TaskStateRemove {
			r.Tasks = append(r.Tasks, t)
		}
	}
	slices.SortStableFunc(r.Tasks, func(a, b *api.Task) int { return a.Meta.CreatedAt.Compare(b.Meta.CreatedAt) })
	for _, t := range r.Tasks {
		r.add(t)
	}
	return r
}

func (r Run) add(t *api.Task) {
	key := KeyOf(r.Job, t)
	s := cmp.Or(r.Slots[key], &Slot{})
	if t.Status.State == api.TaskStateCompleted {
		s.Completed = true
	} else if t.DesiredState <= api.TaskStateCompleted {
		s.Attempt = t
	}
	if Failed(t) {
		if s.Failure != nil && Interruption(s.Failure) == "" {
			s.Retries++ // releases before 0.5.0 kept every attempt, and no tally
		}
		s.Failure = t
		s.Retries = max(s.Retries, restart.TallyOf(t.Annotations.Labels).Count)
	}
	if *s != (Slot{}) {
		r.Slots[key] = s
	}
}

// Open returns how many slots have an attempt.
func (r Run) Open() (n uint64) {
	for _, s := range r.Slots {
		if s.open() {
			n++
		}
	}
	return n
}

// Grows reports whether the run may get further slots. A global job gets none for a node that
// joins after the run's end.
func (r Run) Grows() bool {
	if Closed(r.Job) || slices.ContainsFunc(r.Tasks, TimedOut) {
		return false
	}
	if replicated := r.Job.Spec.GetReplicatedJob(); replicated != nil {
		return uint64(len(r.Slots)) < replicated.TotalCompletions
	}
	return len(r.Slots) == 0 || r.Open() > 0
}

// Over reports whether the run has ended, successfully or not.
func (r Run) Over() bool { return r.Open() == 0 && !r.Grows() }

// Complete reports whether the run has ended without a failure.
func (r Run) Complete() bool { return r.Over() && r.Failure() == nil }

// Failure returns the last failed task of a slot that has used up its attempts, or nil.
func (r Run) Failure() *api.Task {
	if Abandoned(r.Job) {
		return nil
	}
	return r.lastFailure((*Slot).failed)
}

func (r Run) lastFailure(counts func(*Slot) bool) *api.Task {
	for _, t := range slices.Backward(r.Tasks) {
		if s := r.Slots[KeyOf(r.Job, t)]; Failed(t) && counts(s) {
			return t
		}
	}
	return nil
}

// Unrecovered returns the last failed task of a job if no attempt has made up for it yet, or else nil. It
// may be from the run before the current one.
func Unrecovered(job *api.Service, tasks []*api.Task) *api.Task {
	incomplete := func(s *Slot) bool { return !s.Completed }
	run := Of(job, tasks)
	if t := run.lastFailure(incomplete); t != nil || run.Over() {
		return t
	}
	var previous uint64
	for _, t := range tasks {
		if !Current(job, t) && t.DesiredState < api.TaskStateRemove {
			previous = max(previous, numberOf(t))
		}
	}
	return numbered(job, tasks, previous).lastFailure(incomplete)
}
