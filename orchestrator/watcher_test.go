// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/restart"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/snapshot"
)

// watcher checks the invariants of the store after every commit, and counts
// what happened.
type watcher struct {
	s  *sim
	mu sync.Mutex

	before  map[string]*api.Task
	service *api.Service
	down    map[snapshot.Key]uint64   // slots that a rollout took down -> spec version of the task to come
	kept    map[string]snapshot.Key   // tasks that a rollback must not touch
	runs    map[string]time.Time      // when tasks became RUNNING
	created map[snapshot.Key][]string // IDs of all tasks ever created, by slot
	maximum int                       // the most tasks that had a process since then
	minimum int                       // the fewest serving tasks since it was reset
	unfit   map[string]time.Time      // when nodes were last seen to be ineligible for the service
	allowed sync.Map                  // the specs that may have ordinary tasks, by releaseOf
	oddity  []string
}

func newWatcher(s *sim) *watcher {
	return &watcher{s: s, down: map[snapshot.Key]uint64{}, runs: map[string]time.Time{}, created: map[snapshot.Key][]string{}, unfit: map[string]time.Time{}, minimum: 1 << 30}
}

// reset restarts the counts of the fewest serving tasks and the most processes.
func (w *watcher) reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.minimum, w.maximum = 1<<30, 0
}

func (w *watcher) most() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.maximum
}

func (w *watcher) fewest() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.minimum
}

// made returns the number of tasks ever created in a slot.
func (w *watcher) made(slot uint64) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.created[snapshot.Key{Number: slot}])
}

// starts returns when tasks became RUNNING, in order.
func (w *watcher) starts() []time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.SortedFunc(maps.Values(w.runs), time.Time.Compare)
}

func (w *watcher) total() (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, ids := range w.created {
		n += len(ids)
	}
	return n
}

func (w *watcher) violation(format string, args ...any) {
	if len(w.oddity) < 5 {
		w.oddity = append(w.oddity, time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...)+"\nat a time when "+w.s.dump())
	}
}

func (w *watcher) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	var svc *api.Service
	var list []*api.Task
	nodes := map[string]*api.Node{}
	w.s.store.View(func(tx store.ReadTx) {
		svc, list = storepeek.Service(tx, "web"), storepeek.TasksOf(tx, "web")
		for _, n := range storepeek.Nodes(tx) {
			nodes[n.ID] = n
		}
	})
	if svc == nil {
		return
	}
	now := time.Now()
	sit := snapshot.New(View{Service: svc, Tasks: list, Nodes: nodes}, now)
	for id, n := range nodes {
		if !sit.Eligible(n) {
			w.unfit[id] = now
		}
	}
	serving, processes := 0, 0
	after := make(map[string]*api.Task, len(list))
	fresh := map[snapshot.Key][]*api.Task{}
	for _, sl := range sit.Slots {
		w.slot(sit, sl)
		for _, t := range stored(slices.Concat(sl.Tasks, sl.StandIns, sl.Gone)) {
			after[t.ID] = t
			if t.Status.State >= api.TaskStateStarting && !ended(t) {
				processes++
			}
			if t.Status.State == api.TaskStateRunning {
				if w.runs[t.ID].IsZero() {
					w.runs[t.ID] = now
				}
				delete(w.down, sl.Key)
				if t.DesiredState == api.TaskStateRunning && isLive(t) {
					serving++
				}
			}
			if w.before[t.ID] == nil {
				fresh[sl.Key] = append(fresh[sl.Key], t)
				w.created[sl.Key] = append(w.created[sl.Key], t.ID)
				w.successor(sit, sl, t)
			}
			if ended(t) && w.down[sl.Key] == versionOf(t) {
				delete(w.down, sl.Key) // it failed
			}
		}
		w.stops(sit, sl)
		if !sl.InScope() || sl.Progress().Failure != nil || awaitsVolume(sl.Progress()) {
			delete(w.down, sl.Key) // it failed, is being removed, or waits for its volume
		}
		if len(fresh[sl.Key]) > 1 {
			w.violation("slot %v got %d tasks in one commit", sl.Key, len(fresh[sl.Key]))
		}
	}
	w.minimum, w.maximum = min(w.minimum, serving), max(w.maximum, processes)
	if p := sit.Rollout.Config.Parallelism; p > 0 && !sit.Rollout.Overlaps && len(w.down) > p {
		w.violation("%d slots are down for a rollout with parallelism %d: %v", len(w.down), p, w.down)
	}
	w.rollback(sit, after, fresh)
	w.releases(sit, after)
	w.migrated(sit, after)
	w.before, w.service = after, svc
}

func awaitsVolume(p *snapshot.Progress) bool {
	return p.New != nil && p.New.WaitsForVolume() && !p.Old.Runs()
}

func stored(tasks snapshot.List) (out []*api.Task) {
	for _, t := range tasks {
		out = append(out, t.Task)
	}
	return out
}

// slot checks the invariants of one slot.
func (w *watcher) slot(s *snapshot.Snapshot, sl *snapshot.Slot) {
	wanted := 0
	for _, t := range stored(sl.Tasks) {
		if t.DesiredState == api.TaskStateRunning && isLive(t) && !moves(t) {
			wanted++
		}
		if p := restart.PolicyOf(t); p.Max > 0 && p.Window == 0 && tallyOf(t).Count > p.Max {
			w.violation("task %s of slot %v is attempt %d of %d", t.ID, sl.Key, tallyOf(t).Count, p.Max)
		}
	}
	if len(sl.StandIns) > 1 {
		w.violation("slot %v has %d stand-ins", sl.Key, len(sl.StandIns))
	}
	first := func(c *api.UpdateConfig) bool { return c != nil && c.Order == api.UpdateConfig_START_FIRST }
	if _, beside := s.Service.Spec.Annotations.Labels[traits.LabelCanaries]; wanted > 1 && !beside && !first(s.Service.Spec.Update) && !first(s.Service.Spec.Rollback) {
		w.violation("slot %v has %d tasks in desired state RUNNING", sl.Key, wanted)
	}
}

// stops checks the running tasks that this commit ordered to stop.
func (w *watcher) stops(s *snapshot.Snapshot, sl *snapshot.Slot) {
	for _, known := range sl.Tasks {
		t := known.Task
		old := w.before[t.ID]
		if old == nil || !isLive(old) || t.DesiredState <= api.TaskStateRunning {
			continue
		}
		if old.Status.State != api.TaskStateRunning || known.Lost != cause.None || !sl.InScope() || ended(t) {
			continue
		}
		if at, ok := w.unfit[t.NodeID]; ok && s.Now.Sub(at) < time.Second {
			continue // decided while the node was ineligible
		}
		if isCanary(t) || moves(old) && s.Rollout.Active() {
			continue // discarded, or its move was called off
		}
		if unproven(t) && IsOutdated(t, s.Service, s.Nodes[t.NodeID]) && sl.Live.Any(func(o *snapshot.Task) bool {
			return o.Outdated && serving(o.Task) && !unproven(o.Task)
		}) {
			continue // superseded, and the task that it was to replace still serves
		}
		if known.Has(cause.Shutdown) && slices.ContainsFunc(stored(sl.Live), serving) {
			continue // a shutdown has no monitoring window
		}
		// A rollout stopped it.
		proof := false
		prepared := false
		for _, live := range sl.Live {
			o := live.Task
			ran, window := w.runs[o.ID], s.Rollout.Config.Window
			if was := w.before[o.ID]; was != nil && moves(was) {
				window = s.Updates.Window // also after a rollback
			}
			proof = proof || o.Status.State == api.TaskStateRunning && !ran.IsZero() && s.Now.Sub(ran)+w.s.prop.later >= window // a report may be late
			if label(o, labelPromoted) != "" || isCanary(o) {
				if proof = serving(o) && !isCanary(o); !proof && o.Status.State == api.TaskStateRunning && !live.Outdated {
					w.violation("task %s was stopped before the canary beside it had the traffic", t.ID)
				}
			}
			prepared = prepared || o.Status.State >= api.TaskStateReady && !ended(o) || strings.HasPrefix(o.Status.Err, "no suitable node")
		}
		switch {
		case s.Rollout.Paused():
			w.violation("task %s was stopped by a rollout that is paused", t.ID)
		case s.Rollout.Overlaps && !proof:
			w.violation("task %s of slot %v was stopped before another proved itself", t.ID, sl.Key)
		case !prepared:
			w.violation("task %s of slot %v was stopped before another was prepared", t.ID, sl.Key)
		case !proof:
			for _, o := range stored(sl.Live) {
				w.down[sl.Key] = versionOf(o)
			}
		}
	}
}

// rollback checks that a rollback does not touch slots that were not updated.
func (w *watcher) rollback(s *snapshot.Snapshot, after map[string]*api.Task, fresh map[snapshot.Key][]*api.Task) {
	back := s.Rollout.IsRollback() && s.Rollout.Active()
	if !back {
		w.kept = nil
		return
	}
	if w.kept == nil || w.service != nil && w.service.UpdateStatus != nil && !w.service.UpdateStatus.StartedAt.Equal(s.Service.UpdateStatus.StartedAt) {
		w.kept = map[string]snapshot.Key{}
		for _, sl := range s.Slots {
			for _, t := range sl.Live {
				if !t.Outdated && sl.InScope() && !moves(t.Task) {
					w.kept[t.ID] = sl.Key
				}
			}
		}
		return
	}
	for id, key := range w.kept {
		t := s.Tasks.First(func(t *snapshot.Task) bool { return t.ID == id })
		if t == nil || ended(t.Task) || t.Lost != cause.None || t.Slot.Surplus || t.DesiredState >= api.TaskStateRemove || s.Global && !s.Eligible(s.Nodes[t.NodeID]) {
			delete(w.kept, id) // it ended by itself, or was stopped because of its node or by scaling
			continue
		}
		if t.DesiredState > api.TaskStateRunning {
			two := false // two tasks of one spec in a slot, as when scaling coincides with an update
			for _, o := range after {
				two = two || o.ID != id && o.Slot == t.Slot.Number && o.NodeID == t.NodeID && w.kept[o.ID] == key
			}
			if !two {
				w.violation("task %s was untouched by the update and stopped by the rollback", id)
			}
			delete(w.kept, id)
		}
		for _, o := range fresh[key] {
			if !standsIn(o) {
				w.violation("task %s was made by a rollback in slot %v, which has %s", o.ID, key, id)
			}
		}
	}
}
