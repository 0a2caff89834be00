// SPDX-License-Identifier: BSD-2-Clause

// Package intent turns what planners want into writes. [Execute] is the only code that stops a task.
package intent

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/revision"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/guard"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
)

// MaxCreated bounds how many tasks a planner should create at a time. The next plan follows at once,
// and takes into account if the service was scaled down meanwhile.
const MaxCreated = 1000

// Planner returns what one concern, such as restarts or drains, wants done about a service.
type Planner func(*snapshot.Snapshot) []Intent

// Intent is a [Replace], a [Stop], a [Write], a [Wait] or a [Report].
type Intent interface{ carryOut(*execution) }

// Write changes the store, and stops nothing.
type Write struct {
	Reason    string
	Service   *api.Service     // new value; nil: unchanged
	Revisions revision.History // those of the service; nil: unchanged
	Update    []*snapshot.Draft
	Create    []*snapshot.Draft
	Delete    snapshot.List
	Unchanged snapshot.List // further tasks that the decision is based on
	Warn      bool          // operators must learn of it
}

// Update returns the Write of some tasks.
func Update(reason string, tasks ...*snapshot.Draft) Write {
	return Write{Reason: reason, Update: tasks}
}

// MarkDrain returns the write that records on a task when its drain began, which begins its deadline, or that makes it
// forget a drain that was called off. It returns none if the task is up to date.
func MarkDrain(s *snapshot.Snapshot, t *snapshot.Task) []Intent {
	marked := !t.State.Drain.Since.IsZero()
	if marked == t.Has(cause.Drain) {
		return nil
	}
	d := t.Edit()
	if !marked {
		d.State.Drain.Since = s.Now
		return []Intent{Update("node is draining", d)}
	}
	// Only its part as a stand-in in an earlier drain remains.
	d.State.Drain = taskstate.Drain{StandsInFor: t.State.Drain.StandsInFor, Relocated: t.State.Drain.Relocated}
	return []Intent{Update("node is no longer draining", d)}
}

// Stop stops tasks, if the guard agrees.
type Stop struct {
	Cause    cause.Cause
	Deadline time.Time // until then the tasks keep running; zero: they stop at once
	Tasks    []*snapshot.Draft
	Remove   bool           // they are deleted once they have ended
	ReliesOn *snapshot.Task // its node must answer first; the guard may name another one
	With     Write          // it is stored with the stop, or not at all; its reason may be ""
}

// StopOf returns the Stop of some tasks.
func StopOf(c cause.Cause, tasks ...*snapshot.Task) Stop {
	stop := Stop{Cause: c}
	for _, t := range tasks {
		stop.Tasks = append(stop.Tasks, t.Edit())
	}
	return stop
}

// RemovalOf is StopOf for tasks that leave no history.
func RemovalOf(c cause.Cause, tasks ...*snapshot.Task) Stop {
	stop := StopOf(c, tasks...)
	stop.Remove = true
	return stop
}

// Wait asks for another plan at a time, unless that is zero.
type Wait time.Time

// Report returns what to do if the intents before it have no write to propose. It gets the refusals that hold their replacements up.
type Report func([]guard.Refusal) []Intent

// Result is what comes of some intents.
type Result struct {
	Changes  []Change
	Refusals []guard.Refusal
	Next     time.Time // when time alone may change the result; zero if never
}

// Execute takes the next step of each replacement, asks the guard about each stop, and returns what may be written.
func Execute(s *snapshot.Snapshot, intents ...Intent) Result {
	x := &execution{Snapshot: s}
	for _, i := range intents {
		i.carryOut(x)
	}
	x.review()
	return x.Result
}

// execution is the state of Execute.
type execution struct {
	*snapshot.Snapshot
	Result
	due []Stop // a Write is a Stop without tasks
}

func (w Write) carryOut(x *execution) { Stop{With: w}.carryOut(x) }

func (w Wait) carryOut(x *execution) { x.Next = loop.Earliest(x.Next, time.Time(w)) }

func (stop Stop) carryOut(x *execution) {
	if stop.Deadline.After(x.Now) {
		Wait(stop.Deadline).carryOut(x)
		return
	}
	w := stop.With
	if w.Service != nil || w.Revisions != nil || len(stop.Tasks)+len(w.Update)+len(w.Create)+len(w.Delete) > 0 {
		x.due = append(x.due, stop)
	}
}

func (r Report) carryOut(x *execution) {
	if len(x.due) > 0 {
		return
	}
	for _, i := range r(x.Refusals) {
		i.carryOut(x)
	}
}

// review makes a change of each write that is due and that the guard allows.
func (x *execution) review() {
	requests := make([]guard.Stop, len(x.due))
	for i, stop := range x.due {
		requests[i] = guard.Stop{Cause: stop.Cause, Others: stop.With.Update}
		for _, d := range stop.Tasks {
			requests[i].Tasks = append(requests[i].Tasks, d.Base)
		}
	}
	for i, verdict := range guard.Review(x.Snapshot, requests) {
		if verdict.Refusal != nil {
			x.Refusals = append(x.Refusals, *verdict.Refusal)
		} else {
			x.Changes = append(x.Changes, x.due[i].change(verdict, x.Now))
		}
	}
}

// change returns the write of a stop that the guard has allowed.
func (stop Stop) change(verdict guard.Verdict, now time.Time) Change {
	w := stop.With
	c := Change{
		Reason: cmp.Or(w.Reason, stop.Cause.String()), Service: w.Service, revisions: w.Revisions, warn: w.Warn,
		Delete: stored(w.Delete), Unchanged: stored(slices.Concat(w.Unchanged, verdict.Majority)), majority: stored(verdict.Majority),
	}
	if stays := cmp.Or(verdict.ReliesOn, stop.ReliesOn); stays != nil {
		c.reliesOn, c.Unchanged = stays.Task, append(c.Unchanged, stays.Task)
	}
	for _, d := range stop.Tasks {
		c.Update = append(c.Update, stop.order(d, now))
	}
	for _, d := range w.Update {
		c.Update = append(c.Update, d.Encode())
	}
	for _, d := range w.Create {
		c.Create = append(c.Create, d.Encode())
	}
	return c
}

// order returns a task that is told to stop.
func (stop Stop) order(d *snapshot.Draft, now time.Time) *api.Task {
	keepsFirstOrder := stop.Remove && task.ToldToStop(d.Task)
	if !keepsFirstOrder && stop.Cause != cause.ServiceRemoved { // no successor of a removed service counts from that time
		d.State.Stop.OrderedAt = now
	}
	t := d.Encode()
	t.DesiredState = api.TaskStateShutdown
	if stop.Remove {
		t.DesiredState = api.TaskStateRemove
	}
	return t
}

func stored(tasks snapshot.List) (out []*api.Task) {
	for _, t := range tasks {
		out = append(out, t.Task)
	}
	return out
}
