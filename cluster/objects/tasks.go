// SPDX-License-Identifier: BSD-2-Clause

package objects

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/naming"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/jobrun"
	"satld/internal/model/liveness"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/swarmspec"
)

// SlotKey identifies what a task shares with its successor: the slot, or for a
// global service the node.
func SlotKey(t *api.Task) string {
	if t.Slot != 0 {
		return strconv.FormatUint(t.Slot, 10)
	}
	return t.NodeID
}

// ShownTasks returns the tasks to show: those that run or will run, and for slots
// without any the one that ended last.
func ShownTasks(tasks []*api.Task) []*api.Task {
	ordered := slices.Clone(tasks)
	slices.SortFunc(ordered, func(a, b *api.Task) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), strings.Compare(SlotKey(a), SlotKey(b)),
			created(b).Compare(created(a)), strings.Compare(a.ID, b.ID))
	})
	taken := make(map[string]bool)
	for _, t := range tasks {
		if t.Status.State <= api.TaskStateRunning {
			taken[SlotKey(t)] = true
		}
	}
	var out []*api.Task
	for _, t := range ordered {
		if t.Status.State > api.TaskStateRunning {
			if taken[SlotKey(t)] || t.DesiredState == api.TaskStateRemove {
				continue
			}
			taken[SlotKey(t)] = true
		}
		out = append(out, t)
	}
	return out
}

func created(t *api.Task) time.Time { return swarmspec.Time(t.Meta.CreatedAt) }

// UpToDateTasks returns the tasks that match f and the specs of their services, for a client that waits
// until these have converged. It returns an error if one of them never will.
func UpToDateTasks(ctx context.Context, c Reader, f *api.ListTasksRequest_Filters) ([]*api.Task, error) {
	if err := mustNotBeRolledBack(ctx, c, f.ServiceIDs); err != nil {
		return nil, err
	}
	resp, err := c.Control().ListTasks(ctx, &api.ListTasksRequest{Filters: f}, AnySize)
	if err != nil {
		return nil, err
	}
	tasks := withoutOutdated(c, resp.Tasks)
	return tasks, mustNotHaveGivenUp(ctx, c, f.ServiceIDs, tasks)
}

// withoutOutdated returns the tasks that match the specs of their services. SwarmKit's own filter leaves out some
// that got a placement of their own, such as those that wait for the node of their volume.
//
// The docker CLI takes the nodes in this list for all those of a global service, and would report an update as converged
// after its first node. So a node that still awaits its turn is listed with a pending task.
func withoutOutdated(c Store, tasks []*api.Task) (current []*api.Task) {
	type place struct{ service, node string }
	var waiting []*api.Task
	replaced := make(map[place]bool)
	c.Store().View(func(tx store.ReadTx) {
		for _, t := range tasks {
			switch svc := storepeek.Service(tx, t.ServiceID); {
			case svc == nil, taskstate.Suspended(t.Annotations.Labels):
			case !orchestrator.IsOutdated(t, svc, storepeek.Node(tx, t.NodeID)):
				current = append(current, t)
				if t.DesiredState <= api.TaskStateRunning {
					replaced[place{t.ServiceID, t.NodeID}] = true
				}
			case svc.Spec.GetGlobal() != nil && rolloutstate.Of(svc.UpdateStatus).Advancing() && t.DesiredState <= api.TaskStateRunning:
				waiting = append(waiting, t)
			}
		}
	})
	for _, t := range waiting {
		if at := (place{t.ServiceID, t.NodeID}); !replaced[at] {
			replaced[at] = true
			t = t.Copy()
			t.Status = api.TaskStatus{State: api.TaskStatePending, Timestamp: t.Status.Timestamp, Message: "waiting to be replaced"}
			current = append(current, t)
		}
	}
	return current
}

// WithoutRemoved deletes the ended tasks of removed services from a list, as the store will in a moment.
// `docker stack rm --detach=false` adds up the ended tasks of all its polls until they equal the length of
// the list. If it sees any, it may return early, or never.
func WithoutRemoved(c Store, tasks []*api.Task) []*api.Task {
	c.Store().View(func(tx store.ReadTx) {
		tasks = slices.DeleteFunc(tasks, func(t *api.Task) bool {
			return t.Status.State > api.TaskStateRunning && storepeek.Service(tx, t.ServiceID) == nil
		})
	})
	return tasks
}

// mustNotBeRolledBack returns an error if one of the services was rolled back
// automatically. The docker CLI lists up-to-date tasks only while it waits for a
// service to converge, and would exit with 0 after a rollback; this error makes it exit
// with 1. The next update of the service clears the status.
func mustNotBeRolledBack(ctx context.Context, c Control, serviceIDs []string) error {
	for _, id := range serviceIDs {
		resp, err := c.Control().GetService(ctx, &api.GetServiceRequest{ServiceID: id})
		if err != nil {
			return err
		}
		rollout := rolloutstate.Of(resp.Service.UpdateStatus)
		if rollout.Undone() {
			return fault.Conflict("service %s: %s", resp.Service.Spec.Annotations.Name, rollout.Message())
		}
	}
	return nil
}

// mustNotHaveGivenUp returns an error if one of the services is a job that can no longer complete, or waits for one.
// tasks are those of the services' current specs. The docker CLI waits until a job has completed,
// and would otherwise wait forever.
func mustNotHaveGivenUp(ctx context.Context, c Reader, serviceIDs []string, tasks []*api.Task) error {
	for _, id := range serviceIDs {
		resp, err := c.Control().GetService(ctx, &api.GetServiceRequest{ServiceID: id})
		if err != nil {
			return err
		}
		if t := failedJob(resp.Service, tasks); t != nil {
			return fault.Conflict("service %s has failed and is not restarted: task %s: %s", resp.Service.Spec.Annotations.Name, naming.Task(t), orchestrator.ErrorOf(t))
		}
		var t *api.Task
		c.Store().View(func(tx store.ReadTx) { t = orchestrator.FailedFirstJob(tx, resp.Service) })
		if t != nil {
			return fault.Conflict("service %s cannot start, because job %s has failed: task %s: %s", resp.Service.Spec.Annotations.Name, t.ServiceAnnotations.Name, t.ID, orchestrator.ErrorOf(t))
		}
	}
	return nil
}

// failedJob returns a failed task of a job that has given up: it has not completed, and no task is
// running or will be restarted. It returns nil for any other service.
func failedJob(svc *api.Service, tasks []*api.Task) *api.Task {
	if svc.Spec.GetReplicatedJob() == nil && svc.Spec.GetGlobalJob() == nil {
		return nil
	}
	own := slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool { return t.ServiceID != svc.ID })
	if run := jobrun.Of(svc, own); run.Over() {
		return run.Failure()
	}
	return nil
}

// FindLiveTask finds a task by ID, name, unique prefix of its ID, or slot (web.1).
// In a slot, a task that should run now takes precedence over one that waits for its
// restart or its turn.
func FindLiveTask(ctx context.Context, c Reader, input string) (string, error) {
	t, err := FindTask(ctx, c, input)
	if err == nil {
		return t.ID, nil
	}
	service, slot, isSlot := cutSlot(input)
	if !errdefs.IsNotFound(err) || !isSlot {
		return "", err
	}
	var tasks []*api.Task
	if found := ServicesNamed(c, service); len(found) == 1 {
		tasks = all(c, store.FindTasks, store.BySlot(found[0].ID, slot))
	}
	var live, waiting []string
	for _, t := range tasks {
		switch {
		case t.DesiredState > api.TaskStateRunning || t.Status.State > api.TaskStateRunning:
		case t.DesiredState == api.TaskStateRunning && !liveness.Absent(t):
			live = append(live, t.ID)
		default:
			waiting = append(waiting, t.ID)
		}
	}
	if len(live) == 0 {
		live = waiting
	}
	switch len(live) {
	case 0:
		return "", fault.NotFound("task %s not found", input)
	case 1:
		return live[0], nil
	}
	return "", fault.Invalid("task %s is ambiguous (%d tasks in that slot): use a task ID", input, len(live))
}

// cutSlot splits the name of a slot (web.1) into service and number.
func cutSlot(name string) (service string, slot uint64, ok bool) {
	i := strings.LastIndexByte(name, '.')
	if i <= 0 {
		return "", 0, false
	}
	slot, err := strconv.ParseUint(name[i+1:], 10, 64)
	return name[:i], slot, err == nil && slot > 0
}
