// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// Recorder writes a History, and directs the processes of `testapp -puppet`. It is safe for concurrent use.
//
// A process requests /started with its environment as the query. The response has orders, "listen PORT" or
// "exit CODE", and stays open as long as the process lives. It requests /signalled on SIGTERM, and forwards each
// request that it gets. The header Host identifies it.
type Recorder struct {
	begun time.Time

	mu      sync.Mutex
	history History
	puppets map[string]puppet // by host name
	read    Time              // of the last intent
	notes   []event
	broken  []Violation
}

// NewRecorder starts the clock.
func NewRecorder() *Recorder {
	r := &Recorder{begun: time.Now(), puppets: map[string]puppet{}, history: History{Intents: []*Intent{{}}}}
	r.Note("the time is " + r.begun.Format("15:04:05.000"))
	return r
}

func (r *Recorder) locked(f func(h *History, now Time)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(&r.history, time.Since(r.begun))
}

// Note adds a line to the timeline.
func (r *Recorder) Note(text string) {
	r.locked(func(_ *History, now Time) { r.notes = append(r.notes, event{now, text}) })
}

// Break records a violation that the player has found.
func (r *Recorder) Break(rule sim.Rule, err error) {
	r.locked(func(_ *History, now Time) { r.broken = append(r.broken, Violation{now, rule, err.Error()}) })
}

// Request records the request that get sends.
func (r *Recorder) Request(service string, n schedule.Node, get func(path string) error) *Request {
	req, path := &Request{Service: service, Node: n}, ""
	r.locked(func(h *History, now Time) {
		req.Span, path = Span{now, never}, fmt.Sprintf(requestPath, len(h.Requests))
		h.Requests = append(h.Requests, req)
	})
	err := get(path)
	r.locked(func(_ *History, now Time) { req.To, req.Err = now, err })
	return req
}

// Intend records the leader's objects, and the commands that may have taken effect since the last call.
func (r *Recorder) Intend(services []swarm.Service, nodes []swarm.Node, commands []schedule.Step) (err error) {
	r.locked(func(h *History, now Time) {
		var in *Intent
		if in, err = h.nextIntent(r.read, services, nodes, commands); err != nil {
			return
		}
		// Even a command that changes no spec can renew a budget.
		if last := h.intent(); len(commands) > 0 || !maps.Equal(in.Services, last.Services) || !maps.Equal(in.Nodes, last.Nodes) {
			last.To, h.Intents = now, append(h.Intents, in)
		}
		r.read = now
	})
	return err
}

// Begin records a step on a node, which lasts until end is called.
func (r *Recorder) Begin(step schedule.Step) (end func()) {
	f := &Fault{Op: step.Op, Node: step.Node, Peer: step.Peer}
	r.locked(func(h *History, now Time) { f.Span, h.Faults = Span{now, never}, append(h.Faults, f) })
	return func() { r.locked(func(_ *History, now Time) { f.To = now }) }
}

func (r *Recorder) active(selects func(*Fault) bool) (found bool) {
	r.locked(func(h *History, now Time) { found = h.during(now, now, selects) })
	return found
}

// Away reports whether a node's daemon is frozen, shuts down or has ended.
func (r *Recorder) Away(n schedule.Node) bool {
	return r.active(func(f *Fault) bool { return f.silences(n) || f.Op == schedule.Reboot && f.Node == n })
}

// Suffers reports whether a node has a fault of a kind.
func (r *Recorder) Suffers(n schedule.Node, op schedule.Op) bool {
	return r.active(func(f *Fault) bool { return f.Op == op && f.Node == n })
}

// Cut reports whether the link between two nodes is cut.
func (r *Recorder) Cut(a, b schedule.Node) bool {
	return r.active(func(f *Fault) bool { return f.Op != schedule.PowerOff && f.Op != schedule.CutData && f.separates(a, b) })
}

// CutData reports whether only the data path between two nodes is cut.
func (r *Recorder) CutData(a, b schedule.Node) bool {
	return r.active(func(f *Fault) bool { return f.Op == schedule.CutData && f.separates(a, b) })
}

// Faulty reports whether any fault is in effect.
func (r *Recorder) Faulty() bool { return r.active(func(*Fault) bool { return true }) }

// Tasks returns the running tasks that a step selects.
func (r *Recorder) Tasks(step schedule.Step) (tasks []*Task) {
	r.locked(func(h *History, _ Time) {
		tasks = filter(h.Tasks, func(t *Task) bool { return t.Service == step.Service && t.Ended == never })
	})
	if step.Task <= 0 || len(tasks) == 0 {
		return tasks
	}
	slices.SortStableFunc(tasks, func(a, b *Task) int { return cmp.Compare(a.Slot, b.Slot) })
	return tasks[(step.Task-1)%len(tasks):][:1]
}

// Expect checks a step of the kind schedule.Expect against the requests of the last Window.
func (r *Recorder) Expect(step schedule.Step) (err error) {
	r.locked(func(h *History, now Time) { err = h.expect(step, now) })
	return err
}

// Settled returns an error unless each service is as desired, or its diagnosis has a true reason.
func (r *Recorder) Settled(status satl.Status) (err error) {
	r.locked(func(h *History, now Time) { err = h.settled(status, now) })
	return err
}

// Finish judges the history, and returns the violations in the order of time.
func (r *Recorder) Finish(slack time.Duration) (tally promise.Tally, broken []Violation, lines string) {
	r.locked(func(h *History, _ Time) {
		h.Slack = slack
		tally, broken = Judge(h)
		broken = append(broken, r.broken...)
		slices.SortStableFunc(broken, func(a, b Violation) int { return cmp.Compare(a.At, b.At) })
		lines = timeline(h, r.notes, broken)
	})
	return tally, broken, lines
}
