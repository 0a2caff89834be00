// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"maps"
	"slices"
	"time"

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
)

// A look reads a whole service, and each task causes several events on its way to RUNNING. So looks after
// such routine events are spaced out, once there are many.
const (
	// routineCost is the wait for each task that a look has read: about 20 times what that takes.
	routineCost = 200 * time.Microsecond
	// routineCredit is how much of such waits is forgiven, so that a calm cluster has none.
	routineCredit = 2 * time.Second
	// maxRoutineWait is the longest wait.
	maxRoutineWait = 5 * time.Second
)

// tidyWait collects deletions, so that they share a write.
const tidyWait = 250 * time.Millisecond

// news sums up the events of the store.
type news struct {
	services map[string]bool // by ID; true if an event is not routine
	nodes    map[string]bool // by ID
	fresh    []string        // IDs of new services
	untidy   map[string]bool // IDs of the services that may have tasks to delete
	created  int64           // size of new tasks
}

func (n *news) note(event events.Event) {
	if n.services == nil {
		n.services, n.nodes, n.untidy = map[string]bool{}, map[string]bool{}, map[string]bool{}
	}
	concern := func(t *api.Task, routine bool) {
		n.services[t.ServiceID] = n.services[t.ServiceID] || !routine && !task.MarkedForRemoval(t)
	}
	switch e := event.(type) {
	case api.EventCreateService:
		n.fresh = append(n.fresh, e.Service.ID)
	case api.EventUpdateService:
		n.services[e.Service.ID] = true
	case api.EventDeleteService:
		n.services[e.Service.ID] = true
	case api.EventCreateTask:
		concern(e.Task, true)
		n.created += limits.Stored(e.Task)
	case api.EventUpdateTask:
		concern(e.Task, e.OldTask != nil && !task.Ended(e.Task) && (e.OldTask.Status.State < api.TaskStateRunning || repeats(e.OldTask, e.Task)))
		if task.ToldToStop(e.Task) && !task.Occupies(e.Task) {
			n.untidy[e.Task.ServiceID] = true
		}
	case api.EventDeleteTask:
		concern(e.Task, task.Ended(e.Task) && task.ToldToStop(e.Task))
	case api.EventCreateNode:
		n.nodes[e.Node.ID] = true
	case api.EventUpdateNode:
		n.nodes[e.Node.ID] = true
	case api.EventDeleteNode:
		n.nodes[e.Node.ID] = true
	}
}

// repeats reports whether an update of a running task is a report of its node that says nothing new.
func repeats(old, t *api.Task) bool {
	return !t.Status.AppliedAt.Equal(old.Status.AppliedAt) && condition.Same(t.Status, old.Status)
}

// concerned returns n.services with those that the changed nodes concern: global services, and those
// with a task there. For others, see view.DependsOnOthers.
func (n *news) concerned(s *store.MemoryStore) map[string]bool {
	if len(n.nodes) == 0 {
		return n.services
	}
	s.View(func(tx store.ReadTx) {
		for id := range n.nodes {
			for t := range storepeek.EachTaskOn(tx, id) {
				n.services[t.ServiceID] = true
			}
		}
		for service := range storepeek.EachService(tx) {
			if specs.PerNode(service) {
				n.services[service.ID] = true
			}
		}
	})
	return n.services
}

// agenda holds when the loop has to look at services. A full pass derives all of
// it again.
type agenda struct {
	services map[string]time.Time // by service ID
	// fresh has the new services, oldest first. Each pass looks at one, after all other services that
	// are due: the successor of a failed task must not wait for the tasks of a thousand new services.
	fresh   []string
	full    time.Time // of the next full pass
	created int64     // size of the tasks created since the last one
	routine time.Time // until when routine events wait
	warned  time.Time // see limitWarning

	untidy map[string]bool // see news
	tidy   time.Time       // when their tasks are deleted; zero if there are none
}

// add schedules the looks that news call for.
func (a *agenda) add(n news, s *store.MemoryStore, now time.Time) {
	a.fresh = append(a.fresh, n.fresh...)
	for id, urgent := range n.concerned(s) {
		if urgent {
			a.schedule(id, now)
		} else {
			a.schedule(id, loop.Later(now, a.routine))
		}
	}
	if a.untidy != nil {
		maps.Copy(a.untidy, n.untidy)
	} else if len(n.untidy) > 0 {
		a.untidy, a.tidy = n.untidy, now.Add(tidyWait)
	}
	if a.created += n.created; a.created > limits.History().Bytes/2 {
		a.full = now // as much may have become history
	}
}

// charge accounts for a look that found nothing to do.
func (a *agenda) charge(v View, now time.Time) {
	cost := time.Duration(max(len(v.Tasks), len(v.Nodes))) * routineCost
	a.routine = loop.Earliest(loop.Later(a.routine, now.Add(-routineCredit)).Add(cost), now.Add(maxRoutineWait))
}

// schedule schedules a look at a service, unless an earlier one is scheduled.
func (a *agenda) schedule(serviceID string, at time.Time) {
	if old, ok := a.services[serviceID]; serviceID != "" && (!ok || at.Before(old)) {
		a.services[serviceID] = at
	}
}

// due removes the looks that are due, and returns their services.
func (a *agenda) due(now time.Time) (ids []string) {
	for id, at := range a.services {
		if !at.After(now) {
			delete(a.services, id)
			if !slices.Contains(a.fresh, id) {
				ids = append(ids, id)
			}
		}
	}
	if len(a.fresh) > 0 {
		ids, a.fresh = append(ids, a.fresh[0]), a.fresh[1:]
	}
	return ids
}

// first returns the time of the next look.
func (a *agenda) first(now time.Time) time.Time {
	if len(a.fresh) > 0 {
		return now
	}
	at := loop.Earliest(a.full, a.tidy)
	for _, t := range a.services {
		at = loop.Earlier(at, t)
	}
	return at
}
