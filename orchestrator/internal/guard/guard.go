// SPDX-License-Identifier: BSD-2-Clause

// Package guard checks each planned stop. It keeps the last serving task of a service (last.go) and, with the preset,
// the majority of its members (quorum.go).
package guard

import (
	"cmp"
	"sync"

	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
)

// Stop is a write that stops tasks.
type Stop struct {
	Cause cause.Cause
	Tasks snapshot.List
	// Others are changed in the same write. One of them may take over.
	Others []*snapshot.Draft
}

// Verdict is the answer to a Stop.
type Verdict struct {
	Refusal *Refusal // nil if the stop is allowed
	// ReliesOn is the task that keeps serving, or nil. Majority has the members that do. Their nodes must answer before the write.
	ReliesOn *snapshot.Task
	Majority snapshot.List
}

// Refusal is why a task must not stop now. Without any reason, it only has to wait for the stop of another member.
type Refusal struct {
	Task  *snapshot.Task
	Cause cause.Cause
	// IsLast is set if the service has no other task to rely on.
	IsLast bool
	// AwaitedMembers names the members without which the stop would cost the majority, or is "".
	AwaitedMembers string
}

// String returns the reason as a clause for people.
func (r Refusal) String() string {
	switch {
	case r.AwaitedMembers != "":
		return "to keep a majority of the members serving, it waits for " + r.AwaitedMembers
	case r.IsLast:
		return "it is the last serving task"
	}
	return "another member stops first"
}

// Review returns a verdict for each stop. All that it allows can be written together. It allows every stop of a job.
func Review(s *snapshot.Snapshot, stops []Stop) []Verdict {
	verdicts := make([]Verdict, len(stops))
	if !specs.Managed(s.Service) {
		return verdicts
	}
	last := lastTasks{Snapshot: s, taken: map[*snapshot.Task]bool{}}
	stopsMember := false
	var relying []*Verdict
	for i, stop := range stops {
		if len(stop.Tasks) == 0 {
			continue
		}
		v := &verdicts[i]
		taken := last.among(stop.Tasks)
		successor, refusal := last.successorIn(stop), Refusal{Cause: stop.Cause}
		if !last.allow(stop.Cause, taken, successor) {
			refusal.Task, refusal.IsLast = taken[0], true
		}
		if member := stop.Tasks.First(func(t *snapshot.Task) bool { return isBound(s, t) }); member != nil {
			refusal.AwaitedMembers = awaitedMembers(s.Quorum(), member)
			if stopsMember || refusal.AwaitedMembers != "" {
				refusal.Task = member
			} else {
				v.Majority, stopsMember = s.Quorum().Serving.Without(member), true // the next plan counts again
			}
		}
		if refusal.Task != nil {
			*v = Verdict{Refusal: &refusal}
			continue
		}
		if last.take(taken) {
			v.ReliesOn, relying = successor, append(relying, v)
		}
	}
	stays := sync.OnceValue(last.remaining)
	for _, v := range relying {
		v.ReliesOn = cmp.Or(v.ReliesOn, stays())
	}
	return verdicts
}

// Ask returns what Review says to the stop of one task: its refusal, or nil.
func Ask(s *snapshot.Snapshot, t *snapshot.Task, c cause.Cause) *Refusal {
	return Review(s, []Stop{{Cause: c, Tasks: snapshot.List{t}}})[0].Refusal
}
