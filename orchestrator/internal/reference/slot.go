// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/liveness"
)

// slotKey identifies a slot: by number, or by node for a global service.
type slotKey struct {
	number uint64
	node   string
}

func (k slotKey) compare(o slotKey) int {
	return cmp.Or(cmp.Compare(k.number, o.number), strings.Compare(k.node, o.node))
}

// slot is the place of one replica. It holds one task at a time, or two while a
// start-first rollout replaces one.
type slot struct {
	taskStates // of the whole service
	key        slotKey
	tasks      []*api.Task // newest first, without those marked for removal and standIns
	liveTasks  []*api.Task // see live
	standIns   []*api.Task // those that are to take over from tasks on draining nodes
	absent     []*api.Task // those of tasks whose nodes went Down; see absencePlanner
	gone       []*api.Task // marked for removal
	stopping   []*api.Task // those of all that were told to stop and may still run
	stepped    time.Time   // View.Stepped
	elected    time.Time   // View.elected
}

// slotsOf returns the slots that have tasks, by key.
func slotsOf(v View, states taskStates) (slots []*slot) {
	byKey := map[slotKey]*slot{}
	for _, t := range v.Tasks {
		key := keyOf(v.Service, t)
		sl := byKey[key]
		if sl == nil {
			sl = &slot{taskStates: states, key: key, stepped: v.Stepped, elected: v.elected}
			byKey[key] = sl
			slots = append(slots, sl)
		}
		switch {
		case t.DesiredState >= api.TaskStateRemove:
			sl.gone = append(sl.gone, t)
		case states.standsIn(t):
			sl.standIns = append(sl.standIns, t)
		default:
			sl.tasks = append(sl.tasks, t)
		}
		if liveness.Absent(t) {
			sl.absent = append(sl.absent, t)
		}
		if stopping(t, v.Nodes[t.NodeID]) {
			sl.stopping = append(sl.stopping, t)
		}
	}
	slices.SortFunc(slots, func(a, b *slot) int { return a.key.compare(b.key) })
	for _, sl := range slots {
		slices.SortFunc(sl.tasks, newestFirst)
		sl.liveTasks = findLive(sl.tasks)
	}
	return slots
}

// live returns the tasks that should run, whether or not they do. The result must not be modified.
func (sl *slot) live() []*api.Task { return sl.liveTasks }

func findLive(tasks []*api.Task) (live []*api.Task) {
	for _, t := range tasks {
		if isLive(t) {
			live = append(live, t)
		}
	}
	return slices.Clip(live) // so that callers may append
}

func isLive(t *api.Task) bool { return t.DesiredState <= api.TaskStateRunning && !liveness.Absent(t) }

// last returns the newest task, or nil if all are marked for removal.
func (sl *slot) last() *api.Task {
	if len(sl.tasks) == 0 {
		return nil
	}
	return sl.tasks[0]
}

// others returns the tasks of the slot except t.
func (sl *slot) others(t *api.Task) (out []*api.Task) {
	for _, o := range sl.tasks {
		if o.ID != t.ID {
			out = append(out, o)
		}
	}
	return out
}

// firstOf returns the first task that matches, or nil.
func firstOf(tasks []*api.Task, matches func(*api.Task) bool) *api.Task {
	if i := slices.IndexFunc(tasks, matches); i >= 0 {
		return tasks[i]
	}
	return nil
}

// slotOf returns the slot of a task of the snapshot.
func (s *snapshot) slotOf(t *api.Task) *slot {
	i, _ := slices.BinarySearchFunc(s.slots, keyOf(s.Service, t), func(sl *slot, key slotKey) int { return sl.key.compare(key) })
	return s.slots[i]
}

func keyOf(service *api.Service, t *api.Task) slotKey {
	if perNode(service) {
		return slotKey{node: t.NodeID}
	}
	return slotKey{number: t.Slot}
}

// fittest returns the task with the highest fitness, or nil if there is none.
func fittest(tasks []*api.Task) *api.Task {
	top := best(tasks)
	return firstOf(tasks, func(t *api.Task) bool { return fitness(t) == top })
}
