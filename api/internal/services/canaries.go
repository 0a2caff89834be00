// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"cmp"
	"context"
	"net/http"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/httpx"
	"satld/cluster"
	"satld/cluster/objects"
	"satld/internal/fault"
	"satld/internal/liveness"
	"satld/internal/reason"
	"satld/internal/storepeek"
	"satld/swarmspec"
)

// promoter is a Cluster that can promote canaries.
type promoter interface {
	Promote(ctx context.Context, serviceID string) error
}

var _ promoter = (*cluster.Node)(nil)

func (h *Handler) promote(_ http.ResponseWriter, r *http.Request) error {
	c, ok := h.Cluster.(promoter)
	if !ok {
		return fault.NotSupported("this cluster cannot promote canaries")
	}
	svc, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	return c.Promote(r.Context(), svc.ID)
}

// showCanary marks a running canary in its error, which is the only free text in `docker service ps`.
// One without traffic is shown as ready, because proxies such as Traefik route to every running task.
func showCanary(shown *swarm.Task) {
	kind := swarmspec.CanaryTraffic(shown.Labels[swarmspec.LabelCanary])
	if shown.Status.State != swarm.TaskStateRunning {
		return
	}
	if kind == swarmspec.CanaryStandby || reason.CanaryStandby.In(shown.Status.Err) { // its node may not have acted on the promotion yet
		shown.Status.State = swarm.TaskStateReady
	}
	if kind != swarmspec.NoCanary && shown.DesiredState == swarm.TaskStateRunning {
		shown.Status.Err = cmp.Or(shown.Status.Err, "canary, not promoted yet")
	}
}

// delayConvergence shows all running canaries as ready. The docker CLI takes a service for converged
// when each slot has a running task of its spec.
func delayConvergence(tasks []swarm.Task) {
	for i, t := range tasks {
		if t.Labels[swarmspec.LabelCanary] != "" && t.Status.State == swarm.TaskStateRunning {
			tasks[i].Status.State = swarm.TaskStateReady
		}
	}
}

// subtractCanaries removes a service's canaries from its counts of tasks: they are no replicas yet.
func (h *Handler) subtractCanaries(svc *swarm.Service) {
	counts := svc.ServiceStatus
	if counts == nil || svc.Spec.Labels[swarmspec.LabelCanaries] == "" {
		return
	}
	h.Cluster.Store().View(func(tx store.ReadTx) {
		for _, t := range storepeek.TasksOf(tx, svc.ID) {
			if swarmspec.CanaryOf(t) == swarmspec.NoCanary {
				continue
			}
			node := storepeek.Node(tx, t.NodeID)
			if lost := node != nil && node.Status.State == api.NodeStatus_DOWN; t.Status.State == api.TaskStateRunning && !lost {
				counts.RunningTasks -= min(counts.RunningTasks, 1)
			}
			if svc.Spec.Mode.Global != nil && t.DesiredState == api.TaskStateRunning && !liveness.Absent(t) {
				counts.DesiredTasks -= min(counts.DesiredTasks, 1)
			}
		}
	})
}
