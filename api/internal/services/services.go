// SPDX-License-Identifier: BSD-2-Clause

// Package services serves /services and /tasks except their logs, and what /satl/v1 has about services,
// tasks, stacks and applications.
package services

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/docker/docker/pkg/namesgenerator"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/admit"
	"satld/api/internal/diagnosis"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster"
	"satld/cluster/access"
	"satld/cluster/networkops"
	"satld/cluster/objects"
	"satld/cluster/peers"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/deploys"
	"satld/internal/model/stacks"
	"satld/internal/util/fault"
)

// Cluster has the services and their tasks.
type Cluster interface {
	objects.Reader
	access.Founder
	// FailureReports returns why tasks of a service's rollouts failed.
	FailureReports(serviceID string) ([]cluster.FailureReport, error)
	// SetTaskReady returns a task to traffic, or withdraws it if ready is false.
	SetTaskReady(ctx context.Context, taskID string, ready bool) error
	// Promote continues the rollout of a service whose canaries hold.
	Promote(ctx context.Context, serviceID string) error
	// DeployStack has the leader write some services of a stack together.
	DeployStack(context.Context, stacks.Step) (stacks.Result, error)
	// RunDeploy has the leader begin or continue a deploy.
	RunDeploy(context.Context, deploys.Request) (satl.DeployStatus, error)
	// RecreateDeleted creates those of some directories again that the user has deleted, and returns their paths.
	RecreateDeleted(ctx context.Context, paths []string) ([]string, error)
}

// Handler serves services.
type Handler struct {
	Cluster    Cluster
	Writer     objects.ServiceWriter
	Networks   *networkops.Catalog
	Admit      *admit.Checker
	Containers interface{ List() []executor.Snapshot }
	Apps       Apps
	AskPeer    func(ctx context.Context, nodeID, serviceID string) ([]satl.TaskHealth, error)
	Observed   func(taskID string) peers.Verdict
	Choice     func(containerID string) (c condition.Choice, known bool)
	Examiner   diagnosis.Examiner
	Evidence   func(ctx context.Context, taskIDs []string) map[string]healthcheck.Evidence // of this node's tasks
	Log        *slog.Logger

	// Obstacles is routing.Handler.Known.
	Obstacles func(ctx context.Context, serviceID string) ([]satl.Obstacle, error)
	// DeletedTask returns a deleted task that clients may still ask for, see logs.Sources.
	DeletedTask func(id string) (swarm.Task, bool)
	// Annotate adds what incidents and notifications say to a status. whole says that it has all services.
	Annotate func(ctx context.Context, s *satl.Status, whole bool)
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	managers := r.ManagersOnly()
	managers.Get("/services", r.Reading.Serve(h.list))
	managers.Get("/services/{id}", r.Reading.Serve(h.inspect))
	managers.AlsoInactive().Post("/services/create", httpx.WithBody(h.create))
	managers.Post("/services/{id}/update", httpx.WithBody(h.update))
	managers.Delete("/services/{id}", h.remove)

	managers.Get("/tasks", r.Reading.Serve(h.listTasks))
	managers.Get("/tasks/{id}", h.inspectTask)
	managers.Post("/satl/v1/tasks/{id}/ready", h.setReady(true))
	managers.Post("/satl/v1/tasks/{id}/unready", h.setReady(false))

	managers.Get("/satl/v1/services/{id}", r.Reading.Serve(h.details))
	managers.Post("/satl/v1/services/{id}/promote", h.promote)
	managers.Get("/satl/v1/services/{id}/versions", r.Reading.Serve(h.versions))
	managers.Get("/satl/v1/services/{id}/revisions", r.Reading.Serve(h.revisions))
	managers.Post("/satl/v1/services/{id}/rollback", httpx.WithBody(h.rollBack))
	managers.Post("/satl/v1/services/{id}/preview", httpx.WithBody(h.preview))
	asking := make(httpx.Turns, 2*httpx.LargeRequests) // these wait for other nodes, so they have turns of their own
	managers.Get("/satl/v1/services/{id}/health", asking.Serve(h.health))
	managers.Instead(h.Examiner.Stranded, asking.Serve(h.localStatus)).Get("/satl/v1/status", asking.Serve(h.status))
	r.Post("/satl/v1/health/explain", httpx.WithBody(h.healthExplain))
	r.Post("/satl/v1/stacks/check", httpx.WithBody(h.checkStack))
	r.Post("/satl/v1/stacks/warnings", httpx.WithBody(h.stackWarnings))
	managers.Get("/satl/v1/stacks/{name}/releases", r.Reading.Serve(h.releases))
	managers.Post("/satl/v1/stacks/{name}/deploy", httpx.WithBody(h.deployStack))
	managers.Post("/satl/v1/stacks/{name}/deploys", httpx.WithBody(h.startDeploy))
	managers.Get("/satl/v1/stacks/{name}/deploys/{id}", r.Reading.Serve(h.inspectDeploy))
	managers.Post("/satl/v1/stacks/{name}/rollback", h.rollBackStack)

	local := r.WhileLoading() // verdicts come from this node alone
	local.Get("/satl/v1/apps", h.listApps)
	local.Get("/satl/v1/apps/{name}", h.inspectApp)
	local.Check("/satl/v1/apps/{name}/health", h.appHealth)
}

// renderService renders a service.
func renderService(svc *api.Service) (swarm.Service, error) {
	out, err := convert.ServiceFromGRPC(*svc)
	if err != nil {
		return out, err
	}
	out.Version.Index = objects.ServiceVersion(svc)
	if u := out.UpdateStatus; u != nil {
		u.Message = fault.Line(u.Message) // it quotes the error of a task
	}
	showConsistency(&out.Spec.TaskTemplate, &svc.Spec.Task)
	if out.PreviousSpec != nil {
		showConsistency(&out.PreviousSpec.TaskTemplate, &svc.PreviousSpec.Task)
	}
	return out, nil
}

func (h *Handler) list(w http.ResponseWriter, r *http.Request) error {
	args, err := httpx.ParseFilters(r, "id", "name", "label", "mode", "runtime")
	if err != nil {
		return err
	}
	withStatus, err := httpx.QueryStrictBool(r, "status")
	if err != nil {
		return err
	}
	runtimes := args.Get("runtime")
	if len(runtimes) == 0 {
		runtimes = []string{string(swarm.RuntimeContainer)}
	}
	control := h.Cluster.Control()
	resp, err := control.ListServices(r.Context(), &api.ListServicesRequest{Filters: &api.ListServicesRequest_Filters{
		NamePrefixes: args.Get("name"), IDPrefixes: args.Get("id"),
		Labels: objects.LabelFilters(args.Get("label")), Runtimes: runtimes,
	}}, objects.AnySize)
	if err != nil {
		return err
	}
	services := make([]swarm.Service, 0, len(resp.Services))
	ids := make([]string, 0, len(resp.Services))
	form := admit.Declare
	if httpx.ClientOf(r) == httpx.Satl {
		form = asStored // it judges deploys by their policies
	}
	render := h.renderer(form)
	for _, svc := range resp.Services {
		if !args.ExactMatch("mode", modeName(&svc.Spec)) {
			continue
		}
		shown, err := render(svc)
		if err != nil {
			return err
		}
		services = append(services, shown)
		ids = append(ids, svc.ID)
	}
	slices.SortFunc(services, func(a, b swarm.Service) int { return a.CreatedAt.Compare(b.CreatedAt) })
	if withStatus && httpx.SinceVersion(r, "1.41") {
		statuses, err := control.ListServiceStatuses(r.Context(), &api.ListServiceStatusesRequest{Services: ids}, objects.AnySize)
		if err != nil {
			return err
		}
		byID := make(map[string]*swarm.ServiceStatus, len(statuses.Statuses))
		for _, st := range statuses.Statuses {
			byID[st.ServiceID] = &swarm.ServiceStatus{
				RunningTasks: st.RunningTasks, DesiredTasks: st.DesiredTasks, CompletedTasks: st.CompletedTasks,
			}
		}
		for i := range services {
			services[i].ServiceStatus = byID[services[i].ID]
			h.countServing(&services[i])
		}
	}
	return httpx.WriteList(w, services)
}

// modeName returns the mode of a service as the mode filter names it.
func modeName(spec *api.ServiceSpec) string {
	switch spec.GetMode().(type) {
	case *api.ServiceSpec_Global:
		return "global"
	case *api.ServiceSpec_ReplicatedJob:
		return "replicated-job"
	case *api.ServiceSpec_GlobalJob:
		return "global-job"
	}
	return "replicated"
}

func (h *Handler) inspect(w http.ResponseWriter, r *http.Request) error {
	insertDefaults, err := httpx.QueryStrictBool(r, "insertDefaults")
	if err != nil {
		return err
	}
	svc, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	form := admit.Declare
	if httpx.ClientOf(r) != httpx.OtherClient {
		form = admit.DeclareForFlags
	}
	if insertDefaults {
		form = asStored
		resp, err := h.Cluster.Control().GetService(r.Context(), &api.GetServiceRequest{ServiceID: svc.ID, InsertDefaults: true})
		if err != nil {
			return err
		}
		svc = resp.Service
	}
	shown, err := h.renderer(form)(svc)
	return httpx.Result(w, shown, err)
}

func (h *Handler) remove(_ http.ResponseWriter, r *http.Request) error {
	svc, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	_, err = h.Cluster.Control().RemoveService(r.Context(), &api.RemoveServiceRequest{ServiceID: svc.ID})
	return err
}

func (h *Handler) create(w http.ResponseWriter, r *http.Request, spec swarm.ServiceSpec) error {
	auth, err := registryAuth(r)
	if err != nil {
		return err
	}
	if spec.Name == "" {
		spec.Name = namesgenerator.GetRandomName(0)
	}
	change, err := h.Admit.Service(r.Context(), spec, nil, admit.Write)
	if err != nil {
		return err
	}
	if err := access.EnsureCluster(r.Context(), h.Cluster); err != nil {
		return err
	}
	change.Warnings = append(change.Warnings, change.Effects()...)
	id, err := h.Writer.Create(r.Context(), change.Next, auth)
	if err != nil {
		return err
	}
	h.logAdmission(change)
	return httpx.WriteJSON(w, http.StatusCreated, &swarm.ServiceCreateResponse{ID: id, Warnings: change.Warnings.Lines()})
}

func (h *Handler) update(w http.ResponseWriter, r *http.Request, spec swarm.ServiceSpec) error {
	version, err := httpx.QueryVersion(r, "service")
	if err != nil {
		return err
	}
	rollback := api.UpdateServiceRequest_NONE
	switch v := r.URL.Query().Get("rollback"); v {
	case "", "none":
	case "previous":
		rollback = api.UpdateServiceRequest_PREVIOUS
	default:
		return fault.Invalid("unrecognized rollback option %s", v)
	}
	auth, err := registryAuth(r)
	if err != nil {
		return err
	}
	current, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	purpose := admit.Write
	if rollback == api.UpdateServiceRequest_PREVIOUS {
		if current.PreviousSpec == nil {
			return fault.Invalid("service %s does not have a previous spec: 'satl service versions %[1]s' lists the revisions for 'satl service rollback --to'", current.Spec.Annotations.Name)
		}
		// The result is the previous spec, not the one in the request.
		shown, err := renderService(current)
		if err != nil {
			return err
		}
		spec, purpose = *shown.PreviousSpec, admit.Reuse
	}
	change, err := h.Admit.Service(r.Context(), spec, current, purpose)
	if err != nil {
		return err
	}
	change.Warnings = append(change.Warnings, change.Effects()...)
	req := &api.UpdateServiceRequest{ServiceID: current.ID, Spec: change.Next, Rollback: rollback}
	if err := h.Writer.Update(r.Context(), req, version, auth, r.URL.Query().Get("registryAuthFrom")); err != nil {
		return err
	}
	h.logAdmission(change)
	return httpx.WriteJSON(w, http.StatusOK, &swarm.ServiceUpdateResponse{Warnings: change.Warnings.Lines()})
}

// registryAuth returns the encoded registry credentials of a request, or "". It
// refuses invalid ones.
func registryAuth(r *http.Request) (string, error) {
	encoded := r.Header.Get(registry.AuthHeader)
	if _, err := registry.DecodeAuthConfig(encoded); err != nil {
		return "", fault.Invalid("invalid %s header: %v", registry.AuthHeader, err)
	}
	return encoded, nil
}

// logAdmission logs the warnings about a spec and the defaults written into it.
func (h *Handler) logAdmission(c *admit.Change) {
	name := c.Next.Annotations.Name
	if c.Applied != "" {
		// One string instead of fields, because operators search for this exact text
		// and log formats would add quotes.
		//nolint:sloglint // see above
		h.Log.Info(fmt.Sprintf("tighter health probe defaults applied to a published service name=%s published=%s applied=%s",
			name, c.Published, c.Applied))
	}
	for _, warning := range c.Warnings.Lines() {
		h.Log.Warn(warning, "name", name) //nolint:sloglint // the text that the client gets
	}
}

// showConsistency adds the consistency of mounts to the result of Docker's conversion.
func showConsistency(shown *swarm.TaskSpec, stored *api.TaskSpec) {
	if c := stored.GetContainer(); c != nil && shown.ContainerSpec != nil {
		for i, m := range c.Mounts {
			shown.ContainerSpec.Mounts[i].Consistency = executor.MountConsistency(m)
		}
	}
}

// asStored leaves a spec with the values of its policy.
func asStored(*swarm.ServiceSpec) {}

// renderer returns a function that renders services with their virtual IPs, which it reads once. form changes their specs.
func (h *Handler) renderer(form func(*swarm.ServiceSpec)) func(*api.Service) (swarm.Service, error) {
	virtualIPs := h.Networks.VirtualIPs()
	return func(svc *api.Service) (swarm.Service, error) {
		out, err := renderService(svc)
		if err != nil {
			return out, err
		}
		if out.Spec.EndpointSpec == nil || out.Spec.EndpointSpec.Mode != swarm.ResolutionModeDNSRR {
			out.Endpoint.VirtualIPs = virtualIPs(svc)
		}
		if form(&out.Spec); out.PreviousSpec != nil {
			form(out.PreviousSpec)
		}
		return out, nil
	}
}

func (h *Handler) checkStack(w http.ResponseWriter, r *http.Request, stack satl.Stack) error {
	_, err := h.Admit.Stack(r.Context(), stack, admit.Draft)
	return httpx.NoContent(w, err)
}

func (h *Handler) stackWarnings(w http.ResponseWriter, r *http.Request, stack satl.Stack) error {
	_, out, err := h.admitDeploy(r.Context(), stack, nil, admit.DryRun)
	return httpx.Result(w, out, err)
}
