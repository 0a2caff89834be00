// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"slices"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/liveness"
	"satld/internal/model/policy"
	"satld/internal/model/progress"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// reader is what a client wants of a list of tasks.
type reader int

const (
	onlooker reader = iota
	// waiter gets the up-to-date tasks, and waits for a running one in each slot. It must wait for a canary's
	// promotion, but not for an operator who has withdrawn a task.
	waiter
	// progressBar is the docker CLI's waiter, which ends when the tasks have run for the monitor time, whatever
	// becomes of the update. If the release must prove itself, it also waits for that. It then ends with the update.
	progressBar
)

// readerOf returns who has asked with some filters.
func readerOf(args filters.Args) reader {
	switch values := args.Get(progress.UpToDateFilter); {
	case len(values) == 0:
		return onlooker
	case slices.Contains(values, progress.UpToDateValue):
		return waiter
	}
	return progressBar
}

// taskView renders the tasks of one answer.
type taskView struct {
	store  *store.MemoryStore
	reader reader
	served map[string]bool // whether a task serves, by service ID
}

func (h *Handler) newTaskView(r reader) taskView {
	return taskView{store: h.Cluster.Store(), reader: r, served: map[string]bool{}}
}

// desiredState returns the desired state that clients see. A suspended task only keeps RUNNING because it may resume.
func desiredState(t *api.Task) api.TaskState {
	if taskstate.Suspended(t.Annotations.Labels) {
		return max(t.DesiredState, api.TaskStateShutdown)
	}
	return t.DesiredState
}

// showSuspension corrects the status of a task that was stopped with its service, or is started again with it. Neither is an error.
func showSuspension(out *api.TaskStatus, t *api.Task) {
	c := condition.Of(t)
	if !c.Suspended {
		return
	}
	out.Err = ""
	if status := out.GetContainer(); status != nil && condition.Held(t) && c.Stop == condition.Live {
		status.PID = 0
	}
}

// state returns the state in which clients see a task. It does not depend on which tasks they have asked for.
func (v taskView) state(t *api.Task) api.TaskState {
	if condition.Rests(t) {
		return api.TaskStateShutdown
	}
	if taskstate.Suspended(t.Annotations.Labels) {
		return t.Status.State // it is stopping, or has ended
	}
	c := condition.Of(t)
	if kind := swarmspec.CanaryOf(t); kind == swarmspec.CanaryStandby || kind != swarmspec.NoCanary && v.reader != onlooker {
		c.Holds |= condition.Canary // its node may not know yet
	}
	if v.reader == progressBar && t.Status.State == api.TaskStateRunning && v.awaitsProof(t) {
		return api.TaskStateStarting
	}
	if v.reader != onlooker {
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

// awaitsProof reports whether an update has yet to prove a task.
func (v taskView) awaitsProof(t *api.Task) (awaits bool) {
	if own := taskstate.Of(t).Rollout; !own.Unproven() || own.Canary != taskstate.NoCanary || !policy.Of(t.ServiceAnnotations.Labels).Rollout.Proves {
		return false
	}
	v.store.View(func(tx store.ReadTx) {
		if s := storepeek.Service(tx, t.ServiceID); s != nil {
			rollout := rolloutstate.Of(s.UpdateStatus)
			awaits = rollout.Advancing() && !rollout.IsRollback()
		}
	})
	return awaits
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
			noReplica := canary || taskstate.Suspended(t.Annotations.Labels)
			if noReplica && svc.Spec.Mode.Global != nil && t.DesiredState == api.TaskStateRunning && !liveness.Absent(t) {
				counts.DesiredTasks -= min(counts.DesiredTasks, 1)
			}
		}
	})
}
