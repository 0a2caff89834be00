// SPDX-License-Identifier: BSD-2-Clause

// Package chaos records what clients and processes see while a schedule is played on real daemons, and
// judges that by the rules of docs/internals/invariants.md. TestChaos in test/e2e/cluster is the player.
package chaos

import (
	"fmt"
	"slices"
	"time"

	"satld/test/internal/schedule"
)

// Time is the time since the start of a schedule.
type Time = time.Duration

// never is the Time of what has not happened yet.
const never Time = 1 << 60

// Span includes both of its ends.
type Span struct{ From, To Time }

func (s Span) overlaps(from, to Time) bool { return s.From <= to && from <= s.To }

// History is all that has happened. Each list is in the order in which its items began.
type History struct {
	Tasks    []*Task
	Requests []*Request
	Held     []*Held
	Faults   []*Fault
	Intents  []*Intent
	Slack    time.Duration // added to each limit, because all nodes share one machine
}

// Task is a process, as it has reported itself.
type Task struct {
	Host, Service, ServiceID string
	Node                     schedule.Node
	Slot                     int // 0 in a global service
	Revision                 schedule.Service

	Started, Signalled, Ended Time
	Live, Ready               Time // when it first passed these probes
	Crashed                   bool // the schedule has made it exit
}

func (t *Task) String() string {
	return fmt.Sprintf("%s.%d(%.6s v%d on %v)", t.Service, t.Slot, t.Host, t.Revision[schedule.Version], t.Node)
}

func (t *Task) passed() Time {
	if t.Revision.Has(schedule.Readiness) {
		return max(t.Live, t.Ready)
	}
	return t.Live
}

// closed returns when the task stopped listening.
func (t *Task) closed() Time { return min(t.Signalled, t.Ended) }

// Request is a request to a node's published port, over a new connection.
type Request struct {
	Span
	Service string
	Node    schedule.Node
	Task    *Task // nil if it has reached none
	Err     error
}

// Fault is a fault of a task, a node, or the link between Node and Peer. That of a Reboot lasts only for the
// shutdown, and excuses no request. A PowerOff follows.
type Fault struct {
	Span
	Op         schedule.Op
	Task       *Task
	Node, Peer schedule.Node
}

func (f *Fault) separates(a, b schedule.Node) bool {
	if f.Op == schedule.Cut || f.Op == schedule.CutData && f.Peer != 0 {
		return a != b && (f.Node == a && f.Peer == b || f.Node == b && f.Peer == a)
	}
	return (f.Op == schedule.PowerOff || (f.Op == schedule.Unplug || f.Op == schedule.CutData) && a != b) && (f.Node == a || f.Node == b)
}

// silences reports whether the fault takes a node's daemon away.
func (f *Fault) silences(n schedule.Node) bool {
	return f.Op >= schedule.Freeze && f.disturbs() && f.Node == n
}

// disturbs reports whether the fault can delay news between nodes.
func (f *Fault) disturbs() bool {
	return f.Op >= schedule.Unplug && f.Op != schedule.Reboot && f.Op != schedule.CutData
}

// during reports whether a selected fault was in effect at some time between from and to.
func (h *History) during(from, to Time, selects func(*Fault) bool) bool {
	return slices.ContainsFunc(h.Faults, func(f *Fault) bool { return f.overlaps(from, to) && selects(f) })
}

// lastRequest returns when the last request that reached a task was sent, or else when the task passed.
func (h *History) lastRequest(t *Task) Time {
	for _, r := range slices.Backward(h.Requests) {
		if r.Task == t {
			return r.From
		}
	}
	return t.passed()
}

// answered reports whether a task has answered a request that was sent to a node between from and to.
func (h *History) answered(t *Task, n schedule.Node, from, to Time) bool {
	return slices.ContainsFunc(h.Requests, func(r *Request) bool {
		return r.Task == t && r.Node == n && r.Err == nil && from <= r.From && r.From <= to
	})
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}
