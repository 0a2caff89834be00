// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"log/slog"
	"net/http"
	"slices"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"
)

// serviceHandler serves /services, except their logs.
type serviceHandler struct {
	cluster interface {
		clusterControl
		clusterStore
		clusterNetworks
		clusterFounder
	}
	networks   *networkCatalog
	containers containerLister
	images     imagePinner
	nodeName   string
	portBusy   func(proto string, port uint32) bool // reports whether a process of this host holds a port
	log        *slog.Logger
}

type imagePinner interface {
	// Pin returns ref with the ID of its image as the digest, if the image is in no registry.
	Pin(ref string) (pinned string, ok bool)
}

func (h *serviceHandler) routes(r routes) {
	managers := r.managersOnly()
	managers.get("/services", r.reading.serve(h.list))
	managers.get("/services/{id}", r.reading.serve(h.inspect))
	managers.alsoInactive().post("/services/create", h.create)
	managers.post("/services/{id}/update", h.update)
	managers.del("/services/{id}", h.remove)
}

// serviceVersion returns the version that clients see and send back with an update. It
// changes only with the spec. SwarmKit sets SpecVersion to the object's version
// before the update, and to 0 at creation; adding one makes it nonzero, as in
// Docker.
func serviceVersion(svc *api.Service) uint64 { return clientVersion(svc.SpecVersion) }

// clientVersion converts the version of a service's spec to that which clients see.
func clientVersion(v *api.Version) uint64 {
	if v == nil {
		return 1
	}
	return v.Index + 1
}

// renderService renders a service.
func renderService(svc *api.Service) (swarm.Service, error) {
	out, err := convert.ServiceFromGRPC(*svc)
	if err != nil {
		return out, err
	}
	out.Version.Index = serviceVersion(svc)
	if u := out.UpdateStatus; u != nil {
		u.Message = plainText(u.Message) // it quotes the error of a task
	}
	showConsistency(&out.Spec.TaskTemplate, &svc.Spec.Task)
	if out.PreviousSpec != nil {
		showConsistency(&out.PreviousSpec.TaskTemplate, &svc.PreviousSpec.Task)
	}
	return out, nil
}

func (h *serviceHandler) list(w http.ResponseWriter, r *http.Request) error {
	args, err := parseFilters(r, "id", "name", "label", "mode", "runtime")
	if err != nil {
		return err
	}
	withStatus, err := queryStrictBool(r, "status")
	if err != nil {
		return err
	}
	runtimes := args.Get("runtime")
	if len(runtimes) == 0 {
		runtimes = []string{string(swarm.RuntimeContainer)}
	}
	control := h.cluster.Control()
	resp, err := control.ListServices(r.Context(), &api.ListServicesRequest{Filters: &api.ListServicesRequest_Filters{
		NamePrefixes: args.Get("name"), IDPrefixes: args.Get("id"),
		Labels: convertLabelFilters(args.Get("label")), Runtimes: runtimes,
	}}, anySize)
	if err != nil {
		return err
	}
	services := make([]swarm.Service, 0, len(resp.Services))
	ids := make([]string, 0, len(resp.Services))
	render := h.renderer()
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
	if withStatus && sinceVersion(r, "1.41") {
		statuses, err := control.ListServiceStatuses(r.Context(), &api.ListServiceStatusesRequest{Services: ids}, anySize)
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
		}
	}
	return writeList(w, services)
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

func (h *serviceHandler) inspect(w http.ResponseWriter, r *http.Request) error {
	insertDefaults, err := queryStrictBool(r, "insertDefaults")
	if err != nil {
		return err
	}
	svc, err := findService(r.Context(), h.cluster.Control(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	if insertDefaults {
		resp, err := h.cluster.Control().GetService(r.Context(), &api.GetServiceRequest{ServiceID: svc.ID, InsertDefaults: true})
		if err != nil {
			return err
		}
		svc = resp.Service
	}
	shown, err := h.renderer()(svc)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, shown)
}

func (h *serviceHandler) remove(_ http.ResponseWriter, r *http.Request) error {
	svc, err := findService(r.Context(), h.cluster.Control(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	_, err = h.cluster.Control().RemoveService(r.Context(), &api.RemoveServiceRequest{ServiceID: svc.ID})
	return err
}
