// SPDX-License-Identifier: BSD-2-Clause

// Package guard checks each planned stop. It keeps the last serving task of a service and, by its policy,
// the majority of its members.
package guard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"satld/internal/model/condition"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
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
	r := review{Snapshot: s, taken: map[*snapshot.Task]bool{}}
	for i, stop := range stops {
		if len(stop.Tasks) > 0 && specs.Managed(s.Service) {
			r.judge(stop, &verdicts[i])
		}
	}
	if len(r.relying) > 0 {
		relied, _ := s.Relied()
		remaining := relied.First(func(t *snapshot.Task) bool { return !r.taken[t] })
		for _, v := range r.relying {
			v.ReliesOn = cmp.Or(v.ReliesOn, remaining)
		}
	}
	return verdicts
}

// review is what Review has allowed so far.
type review struct {
	*snapshot.Snapshot
	taken       map[*snapshot.Task]bool // of the tasks that the service relies on
	relying     []*Verdict              // those that have taken a task which served for certain
	stopsMember bool
}

// judge gives one stop its verdict.
//
// A service keeps one of the tasks that it relies on: those of its highest role. For example, three old tasks are Serving
// and a new one is OnTrial. Of three stops, two are allowed and rely on the third task. That stays until the new one
// is proven, which the same write may record. If two tasks are Silent and none serves for certain, both stay: either may be
// the one that still serves.
func (r *review) judge(stop Stop, v *Verdict) {
	relied, top := r.Relied()
	taken := stop.Tasks.Only(func(t *snapshot.Task) bool { return t.Role == top && !r.taken[t] })
	successor := slices.IndexFunc(stop.Others, func(d *snapshot.Draft) bool { return d.Role() >= max(top, snapshot.OnTrial) })
	othersServe := successor >= 0 || top > snapshot.Silent && len(r.taken)+len(taken) < len(relied)

	refusal := Refusal{Cause: stop.Cause}
	if len(taken) > 0 && !othersServe && !mayGoLast(r.Snapshot, taken[0], stop.Cause) {
		refusal.Task, refusal.IsLast = taken[0], true
	}
	member := stop.Tasks.First(func(t *snapshot.Task) bool { return isBound(r.Snapshot, t) })
	if member != nil {
		refusal.AwaitedMembers = awaitedMembers(r.Quorum(), member)
		if r.stopsMember || refusal.AwaitedMembers != "" {
			refusal.Task = member
		} else {
			r.stopsMember = true // the next plan counts again
		}
	}
	if refusal.Task != nil {
		v.Refusal = &refusal
		return
	}

	if member != nil {
		v.Majority = r.Quorum().Serving.Without(member)
	}
	for _, t := range taken {
		r.taken[t] = true
	}
	if len(taken) > 0 && top > snapshot.Silent {
		r.relying = append(r.relying, v)
		if successor >= 0 {
			v.ReliesOn = stop.Others[successor].Base
		}
	}
}

// Ask returns what Review says to the stop of one task: its refusal, or nil.
func Ask(s *snapshot.Snapshot, t *snapshot.Task, c cause.Cause) *Refusal {
	return Review(s, []Stop{{Cause: c, Tasks: snapshot.List{t}}})[0].Refusal
}

// isBound reports whether the stop of a task needs a majority of all members to serve without it.
//
// For example, five members need three. If all serve, a plan may stop one, and the next plan another. If two
// are down, the other three stay, also after a drain's deadline. The two that are down can be replaced at any time.
func isBound(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if s.Quorum().Needed == 0 || !t.Live || t.StandsIn() {
		return false
	}
	if t.Node == nil || view.IsDown(t.Node) {
		return false
	}
	statusIsStale := t.AwaitsReport() || t.ToldToRun() && t.MayHaveStarted()
	if t.Reported != snapshot.Serving && !mayOnlyBeBusy(s, t) && !statusIsStale {
		return false
	}
	if t.Slot.Live.Any(func(o *snapshot.Task) bool { return o != t && o.Role >= snapshot.OnTrial }) {
		return false // the user has chosen start-first
	}
	switch { // what the operator has asked for
	case t.Slot.Surplus, t.State.Stop.Suspended, t.Has(cause.VolumeLost):
		return false
	case t.Has(cause.Drain) && view.DrainLimit(t.Node) == 0:
		return false
	}
	return !t.Has(cause.Update) || !replacesAllAtOnce(s, t)
}

// mayOnlyBeBusy reports whether a withdrawn member passes its probe late, or its late probe may still be waiting.
func mayOnlyBeBusy(s *snapshot.Snapshot, t *snapshot.Task) bool {
	c := condition.Of(t.Task)
	inDoubt := c.Stalled && s.Now.Sub(task.Since(t.Task)) < condition.Patience
	return t.Reported == snapshot.Withdrawn && (inDoubt || c.Overload != condition.NoOverload)
}

// awaitedMembers names the members that do not serve, for people. It returns "" if a majority serves without t.
func awaitedMembers(q snapshot.Quorum, t *snapshot.Task) string {
	const mostNamed = 5
	if len(q.Serving.Without(t)) >= q.Needed {
		return ""
	}
	var names []string
	for _, sl := range q.Missing {
		if sl != t.Slot {
			names = append(names, task.Name(sl.Last().Task))
		}
	}
	switch {
	case len(names) == 0:
		return "the new replicas"
	case len(names) > mostNamed:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:mostNamed], ", "), len(names)-mostNamed)
	}
	return strings.Join(names, ", ")
}
