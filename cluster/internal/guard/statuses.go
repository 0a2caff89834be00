// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/naming"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/liveness"
	"satld/internal/store/storepeek"
)

// ListServiceStatuses counts the tasks of services. SwarmKit's own method copies each task.
func (c *control) ListServiceStatuses(_ context.Context, r *api.ListServiceStatusesRequest) (*api.ListServiceStatusesResponse, error) {
	resp := &api.ListServiceStatusesResponse{}
	c.store.View(func(tx store.ReadTx) {
		for _, id := range r.Services {
			resp.Statuses = append(resp.Statuses, countTasks(tx, id))
		}
	})
	return resp, nil
}

// ListTasks reads only the tasks of the nodes that are asked for. SwarmKit would prefer its index of
// runtimes, and copy all tasks.
func (c *control) ListTasks(ctx context.Context, r *api.ListTasksRequest) (*api.ListTasksResponse, error) {
	if r.Filters == nil || len(r.Filters.NodeIDs) == 0 || len(r.Filters.Runtimes) == 0 {
		return c.ControlServer.ListTasks(ctx, r)
	}
	others := *r.Filters
	others.Runtimes = nil
	resp, err := c.ControlServer.ListTasks(ctx, &api.ListTasksRequest{Filters: &others})
	if err != nil {
		return nil, err
	}
	resp.Tasks = slices.DeleteFunc(resp.Tasks, func(t *api.Task) bool {
		runtime, err := naming.Runtime(t.Spec)
		return err != nil || !slices.Contains(r.Filters.Runtimes, runtime)
	})
	return resp, nil
}

func countTasks(tx store.ReadTx, serviceID string) *api.ListServiceStatusesResponse_ServiceStatus {
	counts := &api.ListServiceStatusesResponse_ServiceStatus{ServiceID: serviceID}
	var job *api.JobStatus
	var global bool
	if s := storepeek.Service(tx, serviceID); s != nil {
		switch job = s.JobStatus; mode := s.Spec.Mode.(type) {
		case *api.ServiceSpec_Replicated:
			counts.DesiredTasks = mode.Replicated.Replicas
		case *api.ServiceSpec_ReplicatedJob:
			counts.DesiredTasks = mode.ReplicatedJob.MaxConcurrent
		default:
			global = true
		}
	}
	for t := range storepeek.EachTaskOf(tx, serviceID) {
		if job != nil && (t.JobIteration == nil || *t.JobIteration != job.JobIteration) {
			continue // of an earlier run
		}
		completed := t.Status.State == api.TaskStateCompleted
		if t.Status.State == api.TaskStateRunning {
			counts.RunningTasks++
		} else if completed && job != nil {
			counts.CompletedTasks++
		}
		if global && !liveness.Absent(t) && (t.DesiredState == api.TaskStateRunning || t.DesiredState == api.TaskStateCompleted && !completed) {
			counts.DesiredTasks++
		}
	}
	return counts
}
