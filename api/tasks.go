// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster"
	"satld/orchestrator"
)

// taskHandler serves /tasks.
type taskHandler struct {
	cluster interface {
		clusterControl
		Store() *store.MemoryStore
	}
}

func (h *taskHandler) routes(r routes) {
	managers := r.managersOnly()
	managers.get("/tasks", r.reading.serve(h.list))
	managers.get("/tasks/{id}", h.inspect)
}

func (h *taskHandler) list(w http.ResponseWriter, r *http.Request) error {
	args, err := parseFilters(r, "id", "name", "label", "service", "node", "desired-state", "runtime", "_up-to-date")
	if err != nil {
		return err
	}
	f, err := h.filters(r.Context(), args)
	if err != nil {
		return err
	}
	upToDate := args.Contains("_up-to-date")
	if upToDate {
		if err := h.mustNotBeRolledBack(r.Context(), f.ServiceIDs); err != nil {
			return err
		}
	}
	resp, err := h.cluster.Control().ListTasks(r.Context(), &api.ListTasksRequest{Filters: f}, anySize)
	if err != nil {
		return err
	}
	if upToDate {
		resp.Tasks = h.withoutOutdated(resp.Tasks)
		if err := h.mustNotHaveGivenUp(r.Context(), f.ServiceIDs, resp.Tasks); err != nil {
			return err
		}
	}
	tasks := make([]swarm.Task, 0, len(resp.Tasks))
	for _, t := range resp.Tasks {
		shown, err := renderTask(t, time.Now())
		if err != nil {
			return err
		}
		tasks = append(tasks, shown)
	}
	return writeList(w, tasks)
}

// withoutOutdated returns the tasks that match the specs of their services. SwarmKit's own filter leaves out some
// that got a placement of their own, such as those that wait for the node of their volume.
//
// The docker CLI takes the nodes in this list for all those of a global service, and would report an update as converged
// after its first node. So a node that still awaits its turn is listed with a pending task.
func (h *taskHandler) withoutOutdated(tasks []*api.Task) (current []*api.Task) {
	var waiting []*api.Task
	h.cluster.Store().View(func(tx store.ReadTx) {
		for _, t := range tasks {
			switch svc := store.GetService(tx, t.ServiceID); {
			case svc == nil:
			case !orchestrator.IsOutdated(t, svc, store.GetNode(tx, t.NodeID)):
				current = append(current, t)
			case svc.Spec.GetGlobal() != nil && rollsOut(svc) && t.DesiredState <= api.TaskStateRunning:
				waiting = append(waiting, t)
			}
		}
	})
	for _, t := range waiting {
		replaces := func(o *api.Task) bool {
			return o.NodeID == t.NodeID && o.ServiceID == t.ServiceID && o.DesiredState <= api.TaskStateRunning
		}
		if !slices.ContainsFunc(current, replaces) {
			t = t.Copy()
			t.Status = api.TaskStatus{State: api.TaskStatePending, Timestamp: t.Status.Timestamp, Message: "waiting to be replaced"}
			current = append(current, t)
		}
	}
	return current
}

func rollsOut(s *api.Service) bool {
	u := s.UpdateStatus
	return u != nil && (u.State == api.UpdateStatus_UPDATING || u.State == api.UpdateStatus_ROLLBACK_STARTED)
}

// filters converts the filters of a list. It replaces the names of services and
// nodes by IDs.
func (h *taskHandler) filters(ctx context.Context, args filters.Args) (*api.ListTasksRequest_Filters, error) {
	f := &api.ListTasksRequest_Filters{
		NamePrefixes: args.Get("name"),
		IDPrefixes:   args.Get("id"),
		Labels:       convertLabelFilters(args.Get("label")),
		Runtimes:     args.Get("runtime"),
	}
	if len(f.Runtimes) == 0 {
		f.Runtimes = []string{string(swarm.RuntimeContainer), ""}
	}
	for _, name := range args.Get("service") {
		svc, err := findService(ctx, h.cluster.Control(), name)
		if err != nil {
			return nil, err
		}
		f.ServiceIDs = append(f.ServiceIDs, svc.ID)
	}
	for _, name := range args.Get("node") {
		node, err := findNode(ctx, h.cluster.Control(), h.cluster.NodeID(), name)
		if err != nil {
			return nil, err
		}
		f.NodeIDs = append(f.NodeIDs, node.ID)
	}
	for _, name := range args.Get("desired-state") {
		state, ok := api.TaskState_value[strings.ToUpper(name)]
		if !ok {
			return nil, errInvalid("invalid desired-state filter: '%s'", name)
		}
		f.DesiredStates = append(f.DesiredStates, api.TaskState(state))
	}
	slices.Sort(f.DesiredStates)
	return f, nil
}

func (h *taskHandler) inspect(w http.ResponseWriter, r *http.Request) error {
	t, err := findTask(r.Context(), h.cluster.Control(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	shown, err := renderTask(t, time.Now())
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, shown)
}

// renderTask renders a task. It hides what the orchestrator and the allocator keep on
// tasks, except the label that operators set. The message of a task that waits for its
// restart says for how long.
func renderTask(t *api.Task, now time.Time) (swarm.Task, error) {
	asked := *t
	asked.Spec = *orchestrator.SpecOf(t)
	out, err := convert.TaskFromGRPC(asked)
	if err != nil {
		return out, err
	}
	showConsistency(&out.Spec, &asked.Spec)
	shown := make(map[string]string, len(out.Labels))
	for name, value := range out.Labels {
		if !strings.HasPrefix(name, "satl.") || name == cluster.ReadyLabel {
			shown[name] = value
		}
	}
	out.Labels = shown
	out.Status.Err = plainText(orchestrator.ErrorOf(t))
	out.Status.Message = cmp.Or(orchestrator.DelayText(t, now), out.Status.Message)
	return out, nil
}

// rolledBack is the beginning of SwarmKit's status message during and after an
// automatic rollback.
const rolledBack = "update rolled back"

// mustNotBeRolledBack returns an error if one of the services was rolled back
// automatically. The docker CLI lists up-to-date tasks only while it waits for a
// service to converge, and would exit with 0 after a rollback; this error makes it exit
// with 1. The next update of the service clears the status.
func (h *taskHandler) mustNotBeRolledBack(ctx context.Context, serviceIDs []string) error {
	for _, id := range serviceIDs {
		resp, err := h.cluster.Control().GetService(ctx, &api.GetServiceRequest{ServiceID: id})
		if err != nil {
			return err
		}
		u := resp.Service.UpdateStatus
		if u != nil && u.State == api.UpdateStatus_ROLLBACK_COMPLETED && strings.HasPrefix(u.Message, rolledBack) {
			return errConflict("service %s: %s", resp.Service.Spec.Annotations.Name, u.Message)
		}
	}
	return nil
}
