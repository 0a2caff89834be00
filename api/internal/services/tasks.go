// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/condition"
	"satld/internal/model/progress"
	"satld/internal/model/taskstate"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/swarmspec"
)

func (h *Handler) listTasks(w http.ResponseWriter, r *http.Request) error {
	args, err := httpx.ParseFilters(r, "id", "name", "label", "service", "node", "desired-state", "runtime", progress.UpToDateFilter)
	if err != nil {
		return err
	}
	f, err := h.taskFilters(r.Context(), args)
	if err != nil {
		return err
	}
	shown, err := h.shownTasks(r.Context(), f, readerOf(args))
	if err != nil {
		return err
	}
	tasks := make([]swarm.Task, len(shown))
	for i, t := range shown {
		if tasks[i], err = renderTask(t); err != nil {
			return err
		}
	}
	if readerOf(args) != onlooker && len(f.ServiceIDs) == 1 {
		if err := h.showCause(r.Context(), f.ServiceIDs[0], tasks); err != nil {
			return err
		}
	}
	if readerOf(args) == progressBar && len(f.ServiceIDs) == 1 {
		if err := h.holdBack(r.Context(), f.ServiceIDs[0], tasks); err != nil {
			return err
		}
	}
	return httpx.WriteList(w, tasks)
}

// holdBack keeps the docker CLI from reporting success while a packet filter lacks the rules of a service. That client
// looks only at the tasks, so they do not run yet for it. An obstacle that stays ends its wait with an error.
func (h *Handler) holdBack(ctx context.Context, serviceID string, tasks []swarm.Task) error {
	obstacles, err := h.Obstacles(ctx, serviceID)
	if err != nil || len(obstacles) == 0 {
		return err
	}
	if i := slices.IndexFunc(obstacles, func(o satl.Obstacle) bool { return o.Kind == satl.FilterFails }); i >= 0 {
		return fault.Conflict("the change is deployed, but its traffic is not routed: %s", obstacles[i].Cause)
	}
	for i, t := range tasks {
		if t.Status.State == swarm.TaskStateRunning {
			tasks[i].Status.State, tasks[i].Status.Message = swarm.TaskStateStarting, obstacles[0].Cause
		}
	}
	return nil
}

func (h *Handler) shownTasks(ctx context.Context, f *api.ListTasksRequest_Filters, r reader) (tasks []*api.Task, _ error) {
	wanted := f.DesiredStates
	if slices.Contains(wanted, api.TaskStateShutdown) && !slices.Contains(wanted, api.TaskStateRunning) {
		f.DesiredStates = append([]api.TaskState{api.TaskStateRunning}, wanted...) // see desiredState
	}
	found, err := h.findTasks(ctx, f, r != onlooker)
	if err != nil {
		return nil, err
	}
	view := h.newTaskView(r)
	for _, t := range found {
		if len(wanted) == 0 || slices.Contains(wanted, desiredState(t)) {
			tasks = append(tasks, view.show(t, time.Now()))
		}
	}
	return tasks, nil
}

func (h *Handler) findTasks(ctx context.Context, f *api.ListTasksRequest_Filters, upToDate bool) ([]*api.Task, error) {
	if upToDate {
		return objects.UpToDateTasks(ctx, h.Cluster, f)
	}
	resp, err := h.Cluster.Control().ListTasks(ctx, &api.ListTasksRequest{Filters: f}, objects.AnySize)
	if err != nil {
		return nil, err
	}
	if len(f.Labels) > 0 {
		return objects.WithoutRemoved(h.Cluster, resp.Tasks), nil
	}
	return resp.Tasks, nil
}

// taskFilters converts the filters of a list. It replaces the names of services and
// nodes by IDs.
func (h *Handler) taskFilters(ctx context.Context, args filters.Args) (*api.ListTasksRequest_Filters, error) {
	f := &api.ListTasksRequest_Filters{
		NamePrefixes: args.Get("name"),
		IDPrefixes:   args.Get("id"),
		Labels:       objects.LabelFilters(args.Get("label")),
		Runtimes:     args.Get("runtime"),
	}
	if len(f.Runtimes) == 0 {
		f.Runtimes = []string{string(swarm.RuntimeContainer), ""}
	}
	for _, name := range args.Get("service") {
		svc, err := objects.FindService(ctx, h.Cluster, name)
		if err != nil {
			return nil, err
		}
		f.ServiceIDs = append(f.ServiceIDs, svc.ID)
	}
	for _, name := range args.Get("node") {
		node, err := objects.FindNode(ctx, h.Cluster, name)
		if err != nil {
			return nil, err
		}
		f.NodeIDs = append(f.NodeIDs, node.ID)
	}
	for _, name := range args.Get("desired-state") {
		state, ok := api.TaskState_value[strings.ToUpper(name)]
		if !ok {
			return nil, fault.Invalid("invalid desired-state filter: '%s'", name)
		}
		f.DesiredStates = append(f.DesiredStates, api.TaskState(state))
	}
	slices.Sort(f.DesiredStates)
	return f, nil
}

func (h *Handler) inspectTask(w http.ResponseWriter, r *http.Request) error {
	t, err := objects.FindTask(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if deleted, known := h.DeletedTask(httpx.PathVar(r, "id")); known && errdefs.IsNotFound(err) {
		return httpx.WriteJSON(w, http.StatusOK, deleted)
	}
	if err != nil {
		return err
	}
	shown, err := renderTask(h.newTaskView(onlooker).show(t, time.Now()))
	return httpx.Result(w, shown, err)
}

// show returns a copy of a task with the spec and the status that clients see. The message of a task that waits for
// its restart says for how long.
func (v taskView) show(t *api.Task, now time.Time) *api.Task {
	out, c := *t, condition.Of(t)
	out.Spec, out.DesiredState, out.Status = *orchestrator.SpecOf(t), desiredState(t), *t.Status.Copy()
	out.Status.State = v.state(t)
	// Clients show the time of the status as the age of the state.
	if well := c.WellSince; !well.IsZero() && out.Status.State == api.TaskStateRunning {
		out.Status.Timestamp = &gogotypes.Timestamp{Seconds: well.Unix(), Nanos: int32(well.Nanosecond())} //nolint:gosec // it is less than 1e9
	}
	if container := out.Status.GetContainer(); container != nil && t.Status.State == api.TaskStateStarting {
		container.PID = cmp.Or(container.PID, int32(c.PID)) //nolint:gosec // a PID fits
	}
	out.Status.Err = fault.Line(diagnosis.Reword(t, orchestrator.ErrorOf(t)))
	out.Status.Message = cmp.Or(orchestrator.DelayText(t, now), out.Status.Message)
	if swarmspec.CanaryOf(t) != swarmspec.NoCanary && t.Status.State == api.TaskStateRunning && t.DesiredState == api.TaskStateRunning {
		out.Status.Err = cmp.Or(out.Status.Err, "canary, not promoted yet") // the only free text in `docker service ps`
	}
	showSuspension(&out.Status, t)
	return &out
}

// renderTask converts a shown task. It hides what the orchestrator and the allocator keep on tasks, except the label
// that operators set and that of canaries.
func renderTask(t *api.Task) (swarm.Task, error) {
	out, err := convert.TaskFromGRPC(*t)
	if err != nil {
		return out, err
	}
	showConsistency(&out.Spec, &t.Spec)
	shown := make(map[string]string, len(out.Labels))
	for name, value := range out.Labels {
		if !strings.HasPrefix(name, "satl.") || name == swarmspec.ReadyLabel || name == taskstate.LabelCanary {
			shown[name] = value
		}
	}
	out.Labels = shown
	return out, nil
}

// setReady withdraws a task from traffic, or returns it.
func (h *Handler) setReady(ready bool) httpx.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) error {
		id, err := objects.FindLiveTask(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
		if err != nil {
			return err
		}
		return h.Cluster.SetTaskReady(r.Context(), id, ready)
	}
}
