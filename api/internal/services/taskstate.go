// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"slices"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/liveness"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// taskView renders the tasks of one answer.
type taskView struct {
	store *store.MemoryStore
	// converging is set for the docker CLI's progress bar, which waits for a running task in each slot. It
	// must wait for a canary's promotion, but not for an operator who has withdrawn a task.
	converging bool
	served     map[string]bool // whether a task serves, by service ID
}

func (h *Handler) newTaskView(converging bool) taskView {
	return taskView{store: h.Cluster.Store(), converging: converging, served: map[string]bool{}}
}

// state returns the state in which clients see a task. It does not depend on which tasks they have asked for.
func (v taskView) state(t *api.Task) api.TaskState {
	c := condition.Of(t)
	if kind := swarmspec.CanaryOf(t); kind == swarmspec.CanaryStandby || kind != swarmspec.NoCanary && v.converging {
		c.Holds |= condition.Canary // its node may not know yet
	}
	if v.converging {
		c.Holds &^= condition.TaskUnready | condition.NodeUnready
	}
	if _, known := v.served[t.ServiceID]; !known && c.DockerState(t, true) != t.Status.State {
		v.store.View(func(tx store.ReadTx) {
			v.served[t.ServiceID] = slices.ContainsFunc(storepeek.TasksOf(tx, t.ServiceID), func(o *api.Task) bool {
				return o.DesiredState == api.TaskStateRunning && condition.Serving(o) && !liveness.Absent(o)
			})
		})
	}
	return c.DockerState(t, v.served[t.ServiceID])
}

// countServing removes from a service's counts the tasks that run without serving, and its canaries, which are no
// replicas yet. The tasks of nodes that are Down are not in the count.
func (h *Handler) countServing(svc *swarm.Service) {
	counts := svc.ServiceStatus
	if counts == nil || svc.JobStatus != nil {
		return
	}
	h.Cluster.Store().View(func(tx store.ReadTx) {
		for t := range storepeek.EachTaskOf(tx, svc.ID) {
			canary := swarmspec.CanaryOf(t) != swarmspec.NoCanary
			if t.Status.State == api.TaskStateRunning && (canary || !condition.Serving(t)) {
				if node := storepeek.Node(tx, t.NodeID); node == nil || node.Status.State != api.NodeStatus_DOWN {
					counts.RunningTasks -= min(counts.RunningTasks, 1)
				}
			}
			if canary && svc.Spec.Mode.Global != nil && t.DesiredState == api.TaskStateRunning && !liveness.Absent(t) {
				counts.DesiredTasks -= min(counts.DesiredTasks, 1)
			}
		}
	})
}
