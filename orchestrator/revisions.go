// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/revision"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/orchestrator/internal/rollout"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
)

// Revisions returns the history of a service with the present outcome of its current revision, or nil if the service is gone.
func Revisions(tx store.ReadTx, serviceID string) revision.History {
	v := view.Of(tx, serviceID, "")
	if v.Service == nil {
		return nil
	}
	return rollout.Revisions(snapshot.New(v, time.Now()))
}

// Fallback returns the spec that a service returns to if its rollout fails, or nil if it has completed. Old tasks
// restart with that spec too, so what it refers to must stay.
func Fallback(tx store.ReadTx, s *api.Service) *api.ServiceSpec {
	if s.PreviousSpec == nil || s.JobStatus != nil {
		return nil // it has no rollout to return from
	}
	if storepeek.Service(tx, s.ID) == nil || revision.Settled(tx, s) {
		return nil
	}
	history := Revisions(tx, s.ID)
	if history.Stable() == nil && history.Current().Outcome == revision.NotRun {
		return nil // no version has ever run
	}
	spec, _ := specs.Fallback(s, history)
	return spec
}

// RunningTasks counts the running tasks of a service by the number of their revision. That is the newest one whose
// spec a task matches, because a rollback or a change of labels leaves tasks as they are.
func RunningTasks(tx store.ReadTx, serviceID string, h revision.History) map[uint64]uint64 {
	counts := map[uint64]uint64{}
	for t := range storepeek.EachTaskOf(tx, serviceID) {
		if t.Status.State != api.TaskStateRunning {
			continue
		}
		kept := new(*t)
		kept.DesiredState = api.TaskStateRunning // so that other credentials do not count
		for _, r := range slices.Backward(h) {
			if !IsOutdated(kept, &api.Service{Spec: *r.Spec, SpecVersion: r.Version}, storepeek.Node(tx, t.NodeID)) {
				counts[r.Number]++
				break
			}
		}
	}
	return counts
}

// CanaryState is how far an update has come whose canaries are not promoted yet.
type CanaryState = rollout.CanaryState

// CanariesOf returns the state of a service's canaries, or nil if no update waits for any. tasks
// are those of the service. nodes has the cluster's by ID.
func CanariesOf(service *api.Service, tasks []*api.Task, nodes map[string]*api.Node) *CanaryState {
	return rollout.CanariesOf(View{Service: service, Tasks: tasks, Nodes: nodes})
}

// Promote lets an update continue whose canaries are all healthy, also if an earlier failure has paused it.
func Promote(tx store.Tx, serviceID string, now time.Time) error {
	v := view.Of(tx, serviceID, "")
	if v.Service == nil {
		return fault.NotFound("service %s not found", serviceID)
	}
	return rollout.Promote(tx, v, now)
}
