// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"fmt"
	"slices"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// client sends the requests for a service to a node.
type client struct {
	service string
	node    schedule.Node
}

// limiter holds the excuses of a history to their limits. It must get the requests in their order.
type limiter struct {
	h       *History
	watches map[client]promise.Stopwatch
}

// excuse is History.excuse within the limit. After that it returns the known issue that prolongs the excuse, or an error.
func (l limiter) excuse(r *Request) (promise.Excuse, error) {
	h := l.h
	e, err := h.excuse(r)
	if err != nil {
		return e, err
	}
	tasks := filter(h.Tasks, func(t *Task) bool { return t.Service == r.Service })
	use := promise.Use{Excuse: e, At: r.From, Event: h.lastEvent(tasks, r.To), Slack: h.Slack}
	for _, t := range tasks {
		use.Specs = append(use.Specs, t.Revision)
	}
	c := client{r.Service, r.Node}
	watch := l.watches[c]
	expired := watch.Expired(use)
	l.watches[c] = watch
	if !expired {
		return e, nil
	}
	if issue := h.knownIssue(e, r, tasks); issue != promise.None {
		return issue, nil
	}
	return promise.None, fmt.Errorf("%w, after the limit of the excuse %q", r.Err, e)
}

// knownIssue returns why a request still needs an excuse that has expired, or promise.None.
func (h *History) knownIssue(e promise.Excuse, r *Request, tasks []*Task) promise.Excuse {
	silences := func(f *Fault) bool {
		return f.silences(r.Node) || slices.ContainsFunc(tasks, func(t *Task) bool {
			return f.Op != schedule.PowerOff && f.silences(t.Node) && t.closed() >= f.From
		})
	}
	if h.during(r.From-catchUp-h.Slack, r.To, silences) {
		return promise.NoDaemon
	}
	awaitsManager := e == promise.NoManager || e == promise.Stopping
	if awaitsManager && h.during(r.From, r.To, (*Fault).disturbs) {
		return promise.CutOff
	}
	return promise.None
}

// lastEvent returns the last command, fault, repair or crash up to a time. What satld does with a task or a
// rollout is no event, or it could renew its own excuses.
func (h *History) lastEvent(tasks []*Task, until Time) Time {
	events := []Time{0}
	for _, f := range h.Faults {
		events = append(events, f.From, f.To)
	}
	for i, in := range h.Intents {
		if len(in.Commands) > 0 { // they took effect while this intent and the previous one overlap
			events = append(events, in.From, h.Intents[i-1].To)
		}
	}
	for _, t := range tasks {
		if t.Crashed {
			events = append(events, t.Ended)
		}
	}
	return slices.Max(filter(events, func(at Time) bool { return at <= until }))
}
