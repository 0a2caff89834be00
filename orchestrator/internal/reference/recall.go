// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/depends"
	"satld/internal/model/liveness"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
)

const recalledReason = "it was replaced, and stays until another task serves"

// Recall returns new values for the tasks of a Down node whose orders to stop are taken back, because their services
// have lost all other tasks since. They must be stored when the node returns, and before it gets its orders.
//
// A recalled task is absent, and never gets its slot back: absencePlanner repeats the order as soon as it can.
func Recall(tx store.ReadTx, nodeID string, now time.Time) (tasks []*api.Task) {
	services := map[string]*snapshot{}
	for t := range storepeek.EachTaskOn(tx, nodeID) {
		if t.DesiredState != api.TaskStateShutdown || !serving(t) {
			continue
		}
		s, known := services[t.ServiceID]
		if !known {
			if v := viewOf(tx, t.ServiceID, ""); v.Service != nil && v.Service.Spec.GetReplicated() != nil {
				s = newSnapshot(v, now)
			}
			services[t.ServiceID] = s
		}
		if s != nil && s.isLastResort(t) {
			back := taskstate.With(t, func(state *taskstate.State) { state.Absent, state.Stop.OrderedAt = true, now })
			back.DesiredState = api.TaskStateRunning
			tasks = append(tasks, back)
		}
	}
	return tasks
}

// recalled reports whether the order to stop a task was taken back.
func recalled(t *api.Task) bool {
	return liveness.Absent(t) && !taskstate.Of(t).Stop.OrderedAt.IsZero()
}

// isLastResort reports whether a task that was replaced is needed after all, and can do no harm.
func (s *snapshot) isLastResort(t *api.Task) bool {
	if _, top := s.servingTasks(); top > silent || !serving(t) || s.heldBack(t) {
		return false
	}
	node := s.Nodes[t.NodeID]
	mustLeave := node == nil || node.Spec.Availability == api.NodeAvailabilityDrain || s.misplaced(t)
	if mustLeave || s.isCanary(t) {
		return false
	}
	if !s.mayOverlap(t, forDrain) || s.isOutdated(t) && !s.versionsMayMix() {
		return false
	}
	mayBeInTheWay := slices.ContainsFunc(s.Tasks, func(o *api.Task) bool { return isLive(o) && lacksRoom(o) })
	return !mayBeInTheWay
}

// versionsMayMix reports whether updates run old tasks beside new ones, and no job may have migrated their data since.
func (s *snapshot) versionsMayMix() bool {
	config := s.updateConfig()
	rolling := config.startFirst || uint64(config.parallelism) < s.replicas() //nolint:gosec // it is positive
	return rolling && !s.followsJob()
}

// followsJob reports whether the service starts after a job, which may be a migration of its Compose project.
func (s *snapshot) followsJob() bool {
	if len(s.jobs) > 0 {
		return true
	}
	labels := s.Service.Spec.Annotations.Labels
	exists := func(name string) bool { return storepeek.ServiceNamed(s.tx, name) != nil }
	return slices.ContainsFunc(depends.Of(labels), func(d depends.Dependency) bool {
		if d.Condition == depends.Completed {
			return true
		}
		other := storepeek.ServiceNamed(s.tx, InStack(labels, d.Name, exists))
		return other != nil && traits.LifetimeOf(&other.Spec).IsJob()
	})
}
