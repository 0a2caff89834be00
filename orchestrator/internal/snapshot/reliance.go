// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"satld/internal/model/condition"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/task"
)

// fewestMembers is the size from which a majority survives the stop of one member.
const fewestMembers = 3

// Quorum is the majority that planned stops must leave to the members of a service. See docs/reference/scheduling.md.
// The zero value is that of a service without this rule.
type Quorum struct {
	Needed  int
	Serving List // one for each slot: those that are known to serve, and stay
	Missing []*Slot
	Stale   bool // a node has yet to confirm whether its member serves
}

// Lost reports whether no majority serves.
func (q Quorum) Lost() bool { return len(q.Serving) < q.Needed }

// HasMembers reports whether each replica has data of its own.
func (s *Snapshot) HasMembers() bool { return traits.OfService(&s.Service.Spec).Members }

func (s *Snapshot) findQuorum() (q Quorum) {
	if s.Replicas < fewestMembers || !s.HasMembers() || !s.Policy.Rollout.KeepsMajority {
		return Quorum{}
	}
	for _, sl := range s.Slots {
		if sl.Surplus || len(sl.Tasks) == 0 {
			continue
		}
		t := sl.Live.First(func(t *Task) bool { return t.Role >= OnTrial && !t.Has(cause.Shutdown) })
		if t != nil && !t.unreported() {
			q.Serving = append(q.Serving, t)
			continue
		}
		q.Missing, q.Stale = append(q.Missing, sl), q.Stale || t != nil
	}
	q.Needed = int(s.Replicas/2 + 1) //nolint:gosec // the API limits the replicas
	return q
}

// IsPresent reports whether a member has a task on a node that stays, and no client has stopped it.
func (sl *Slot) IsPresent() bool {
	return sl.Live.Any(func(t *Task) bool {
		return task.Occupies(t.Task) && !t.Has(cause.Shutdown) && !condition.Held(t.Task)
	})
}

func (s *Snapshot) findRelied() (tasks List, top Role) {
	top = Silent
	for _, t := range s.Tasks {
		if t.Role > top {
			tasks, top = nil, t.Role
		}
		if t.Role == top {
			tasks = append(tasks, t)
		}
	}
	if len(tasks) == 0 {
		return nil, NoTask
	}
	return tasks, top
}
