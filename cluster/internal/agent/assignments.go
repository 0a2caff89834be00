// SPDX-License-Identifier: BSD-2-Clause

package agent

import (
	"context"

	"github.com/moby/swarmkit/v2/api"
	"golang.org/x/sync/errgroup"

	"satld/internal/model/condition"
	"satld/internal/util/loop"
)

// maxBatch is how many statuses one call carries.
const maxBatch = 16

// exchange receives the assignments. Statuses follow the first message, which says what the store has.
func (a *Agent) exchange(ctx context.Context, g *errgroup.Group, leader api.DispatcherClient) error {
	stream, err := leader.Assignments(ctx, &api.AssignmentsRequest{SessionID: a.sessionID})
	if err != nil {
		return err
	}
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	a.assign(first)
	g.Go(func() error { return a.sendStatuses(ctx, leader) })
	return each(stream, a.assign)
}

// assign applies a message: first its secrets and configs, which its tasks may need.
func (a *Agent) assign(m *api.AssignmentsMessage) {
	complete, secrets, configs := m.Type == api.AssignmentsMessage_COMPLETE, a.Executor.Secrets(), a.Executor.Configs()
	if complete {
		secrets.Reset()
		configs.Reset()
	}
	var newSecrets []api.Secret
	var newConfigs []api.Config
	assigned := map[string]*api.Task{} // nil if it is removed
	for _, c := range m.Changes {
		t, secret, config := c.Assignment.GetTask(), c.Assignment.GetSecret(), c.Assignment.GetConfig()
		switch removed := c.Action == api.AssignmentChange_AssignmentActionRemove; {
		case t != nil && removed:
			assigned[t.ID] = nil
		case t != nil:
			assigned[t.ID] = t
		case secret != nil && removed:
			secrets.Remove([]string{secret.ID})
		case secret != nil:
			newSecrets = append(newSecrets, *secret)
		case config != nil && removed:
			configs.Remove([]string{config.ID})
		case config != nil:
			newConfigs = append(newConfigs, *config)
		}
	}
	secrets.Add(newSecrets...)
	configs.Add(newConfigs...)

	a.mu.Lock()
	defer a.mu.Unlock()
	if complete {
		a.Executor.Sweep(func(id string) bool { return assigned[id] != nil || a.tasks[id] != nil })
	}
	for id, t := range a.tasks {
		switch latest, named := assigned[id]; {
		case latest != nil:
			t.latest = latest
			loop.Nudge(t.wake)
			if complete && latest.Status.State <= api.TaskStateRunning && !condition.Same(latest.Status, *t.status) {
				a.unsent[id] = t.status // the last leader has not stored it
			}
		case named, complete:
			a.remove(t)
		}
	}
	for id, latest := range assigned {
		if latest != nil && a.tasks[id] == nil {
			a.add(latest)
		}
	}
}

// sendStatuses sends the latest status of each task until the leader has accepted it.
func (a *Agent) sendStatuses(ctx context.Context, leader api.DispatcherClient) error {
	for ctx.Err() == nil {
		r := &api.UpdateTaskStatusRequest{SessionID: a.sessionID}
		a.mu.Lock()
		for id, status := range a.unsent {
			if r.Updates = append(r.Updates, &api.UpdateTaskStatusRequest_TaskStatusUpdate{TaskID: id, Status: status}); len(r.Updates) == maxBatch {
				break
			}
		}
		reported := a.reported.Next()
		a.mu.Unlock()
		if len(r.Updates) == 0 {
			loop.Wait(ctx, reported, -1)
			continue
		}
		if _, err := leader.UpdateTaskStatus(ctx, r); err != nil {
			return err
		}
		a.mu.Lock()
		for _, u := range r.Updates {
			if a.unsent[u.TaskID] == u.Status {
				delete(a.unsent, u.TaskID)
			}
		}
		a.mu.Unlock()
	}
	return ctx.Err()
}
