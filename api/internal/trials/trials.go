// SPDX-License-Identifier: BSD-2-Clause

// Package trials serves `satl health try`: a manager selects the tasks, and their nodes run the probes once.
package trials

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/admit"
	"satld/api/internal/diagnosis"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/access"
	"satld/cluster/nodeapi"
	"satld/cluster/objects"
	"satld/healthcheck"
	"satld/internal/util/fault"
	"satld/orchestrator"
)

// Cluster has the services and the nodes.
type Cluster interface {
	objects.Reader
	nodeapi.Cluster
}

// Handler serves trials of probes.
type Handler struct {
	Cluster Cluster
	Gate    access.Gate
	Admit   *admit.Checker
	// Try runs the probes of a spec against a task of this node.
	Try func(ctx context.Context, taskID string, spec healthcheck.Spec) ([]healthcheck.Trial, error)
}

// Routes registers the route. It is a POST because a probe can run a command, and the dashboard sends only GET.
// Unlike other POSTs of managers, it needs no leader and lasts as long as its probes.
func (h *Handler) Routes(r httpx.Router) {
	r.WhileLoading().Post("/satl/v1/services/{id}/health/try", h.try)
}

func (h *Handler) try(w http.ResponseWriter, r *http.Request) error {
	var in satl.TryProbes
	if err := httpx.DecodeOptionalJSON(w, r, &in); err != nil {
		return err
	}
	view, err := h.view(r.Context(), httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	spec, warnings, err := h.probesOf(r.Context(), view.Service, in.Spec)
	if err != nil {
		return err
	}
	tasks, omitted, err := selectTasks(view, in.Tasks)
	if err != nil {
		return err
	}
	byNode := make(map[string][]*satl.TaskTrial)
	for i, t := range tasks {
		byNode[t.NodeID] = append(byNode[t.NodeID], &tasks[i])
	}
	var wg sync.WaitGroup
	for id, tasks := range byNode {
		wg.Go(func() { h.tryOn(r.Context(), id, spec, tasks) })
	}
	wg.Wait()
	return httpx.WriteJSON(w, http.StatusOK, satl.Trial{
		ID: view.Service.ID, Name: view.Service.Spec.Annotations.Name, Tasks: tasks, Omitted: omitted, Warnings: append([]string{}, warnings...),
	})
}

// view returns a service with its tasks, on a manager.
func (h *Handler) view(ctx context.Context, name string) (objects.ServiceView, error) {
	if err := h.Gate.Loaded(ctx); err != nil {
		return objects.ServiceView{}, err
	}
	if err := h.Gate.MustManage(false); err != nil {
		return objects.ServiceView{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, httpx.ControlTimeout)
	defer cancel()
	found, err := objects.FindService(ctx, h.Cluster, name)
	if err != nil {
		return objects.ServiceView{}, err
	}
	return objects.ViewService(h.Cluster, found.ID)
}

// probesOf returns the probes that an update to changed would give a service's tasks. For nil, they are its own.
func (h *Handler) probesOf(ctx context.Context, svc *api.Service, changed *swarm.ServiceSpec) (spec healthcheck.Spec, warnings []string, err error) {
	stored := svc.Spec
	if changed != nil {
		changed.Name = cmp.Or(changed.Name, stored.Annotations.Name)
		admitted, err := h.Admit.Complete(ctx, changed, svc)
		if err != nil {
			return spec, nil, err
		}
		if stored, err = convert.ServiceSpecToGRPC(*changed); err != nil {
			return spec, nil, fault.AsInvalid(err)
		}
		warnings = admitted.Warnings.Lines()
	}
	spec = healthcheck.SpecOf(&api.Task{Spec: stored.Task, ServiceAnnotations: stored.Annotations, Endpoint: &api.Endpoint{Spec: stored.Endpoint}})
	policy, err := healthcheck.Resolve(spec)
	if err == nil && !policy.Probed {
		err = fault.Invalid("there is no probe to try for service %s: name one, for example with --health-http, --health-tcp or --health-cmd", svc.Spec.Annotations.Name)
	}
	return spec, warnings, err
}

// selectTasks returns the tasks to probe in the order of their slots, and how many exceed the limit.
func selectTasks(view objects.ServiceView, names []string) (tasks []satl.TaskTrial, omitted int, err error) {
	service, now := view.Service.Spec.Annotations.Name, time.Now()
	for _, t := range objects.ShownTasks(view.Tasks) {
		runs := t.Status.State == api.TaskStateStarting || t.Status.State == api.TaskStateRunning
		if runs && (t.DesiredState == api.TaskStateRunning || t.DesiredState == api.TaskStateCompleted) {
			node := view.Nodes[t.NodeID]
			tasks = append(tasks, satl.TaskTrial{
				ID: t.ID, Name: service + "." + objects.SlotKey(t), NodeID: t.NodeID, Node: view.Host(t.NodeID),
				Why: diagnosis.NotServing(t, node, now), Outdated: orchestrator.IsOutdated(t, view.Service, node), Probes: []satl.ProbeTrial{},
			})
		}
	}
	for _, name := range names {
		if !slices.ContainsFunc(tasks, func(t satl.TaskTrial) bool { return isNamed(t, name) }) {
			return nil, 0, fault.NotFound("service %s has no running task %q: 'satl health %[1]s' lists its tasks", service, name)
		}
	}
	if len(tasks) == 0 {
		return nil, 0, fault.Conflict("service %s has no running task to probe: see 'satl status %[1]s'", service)
	}
	if len(names) > 0 {
		tasks = slices.DeleteFunc(tasks, func(t satl.TaskTrial) bool {
			return !slices.ContainsFunc(names, func(name string) bool { return isNamed(t, name) })
		})
	}
	kept := limit(tasks)
	return kept, len(tasks) - len(kept), nil
}

func isNamed(t satl.TaskTrial, name string) bool {
	return t.Name == name || name != "" && strings.HasPrefix(t.ID, name)
}

// limit returns at most satl.MaxTrialTasks tasks in their order, and prefers those that get no traffic.
func limit(tasks []satl.TaskTrial) (kept []satl.TaskTrial) {
	forServing := satl.MaxTrialTasks
	for _, t := range tasks {
		if t.Why != "" {
			forServing--
		}
	}
	for _, t := range tasks {
		if t.Why == "" {
			if forServing--; forServing < 0 {
				continue
			}
		}
		kept = append(kept, t)
	}
	return kept[:min(len(kept), satl.MaxTrialTasks)]
}
