// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/condition"
)

// An overload and a freeze both begin with probes that time out, so at first either continues the incident of an
// earlier overload. Only a crash tells them apart. For example, an overload ends at 10:02, probes time out again
// from 10:05, and the task is killed at 10:06 without a late pass. The overload then gets back its end at 10:02,
// and a second incident begins at 10:05.

// isOverload reports whether an incident has an overload among its causes.
func (e *entry) isOverload() bool {
	return slices.ContainsFunc(e.Causes, func(c satl.Cause) bool { return c.Problem == satl.Overloaded })
}

// saveOverload remembers an overload as it is, or would be if it ended now.
func (e *entry) saveOverload(now time.Time) {
	if !e.isOverload() {
		return
	}
	saved := *e
	saved.Causes, saved.Counted, saved.Overload = slices.Clone(e.Causes), nil, nil
	if saved.open() {
		saved.end(now)
	}
	e.Overload = &saved
}

func showsOverload(d satl.Diagnosis) bool {
	is := func(p *satl.Problem) bool { return p != nil && p.Kind == satl.Overloaded }
	return is(d.Problem) || is(d.Also)
}

// followOverload notes whether the overload of a service's open incident still shows.
func (j *journal) followOverload(d satl.Diagnosis) {
	k := key{Service(d.Name), topicHealth}
	switch last := j.last(k); {
	case last == nil, !last.open():
	case showsOverload(d):
		j.edit(j.latest[k]).Overload = nil
	case last.Overload == nil:
		j.edit(j.latest[k]).saveOverload(j.now)
	}
}

// incidentOfCrash returns the incident that counts a crash: e, or a new one for what has followed e's overload.
func (j *journal) incidentOfCrash(e *entry, t *api.Task) *entry {
	overload := e.Overload
	e.Overload = nil
	// An overload that has killed tasks before may kill one that had no time for a late pass.
	killsAgain := e.open() && e.Crashes > 0 && overload != nil && e.Times == overload.Times
	if overload == nil || killsAgain || condition.Of(t).Overload != condition.NoOverload {
		return e
	}
	end := j.now
	if !e.open() {
		end = e.End
	}
	lasted := max(e.Active.read(end)-overload.Active.Total, 0)
	next := j.add(e.key, end.Add(-lasted))
	next.Down.Total = max(e.Down.read(end)-overload.Down.Total, 0)
	if e.Down.runs() {
		next.Down.start(end)
	}
	if next.Down.runs() || next.Down.Total > 0 {
		next.Kind = satl.FindingDown
	}
	if !e.open() {
		next.end(end)
	}
	*e = *overload
	return next
}
