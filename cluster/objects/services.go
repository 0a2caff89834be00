// SPDX-License-Identifier: BSD-2-Clause

package objects

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/healthcheck"
	"satld/internal/model/revision"
	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/swarmspec"
)

// ServiceVersion returns the version that clients see and send back with an update. It
// changes only with the spec. SwarmKit sets SpecVersion to the object's version
// before the update, and to 0 at creation; adding one makes it nonzero, as in
// Docker.
func ServiceVersion(svc *api.Service) uint64 { return ClientVersion(svc.SpecVersion) }

// ClientVersion converts the version of a service's spec to that which clients see.
func ClientVersion(v *api.Version) uint64 {
	if v == nil {
		return 1
	}
	return v.Index + 1
}

// ServiceView is a consistent view of a service in the store.
type ServiceView struct {
	Service *api.Service
	Tasks   []*api.Task          // must not be modified; see storepeek
	Nodes   map[string]*api.Node // by ID; must not be modified either
}

// Host returns the name of a node, or "" if it is gone.
func (v ServiceView) Host(nodeID string) string {
	if n := v.Nodes[nodeID]; n != nil {
		return HostName(n)
	}
	return ""
}

// ViewService reads a service, its tasks and all nodes from the store.
func ViewService(c Store, id string) (v ServiceView, err error) {
	c.Store().View(func(tx store.ReadTx) {
		if v.Service = store.GetService(tx, id); v.Service == nil {
			err = fault.NotFound("service %s not found", id)
			return
		}
		v.Tasks = storepeek.TasksOf(tx, id)
		v.Nodes = map[string]*api.Node{}
		for n := range storepeek.EachNode(tx) {
			v.Nodes[n.ID] = n
		}
	})
	return v, err
}

// Fallback returns the spec that a service returns to if its rollout fails, or nil if that has completed.
func Fallback(c Store, s *api.Service) (spec *api.ServiceSpec) {
	c.Store().View(func(tx store.ReadTx) { spec = orchestrator.Fallback(tx, s) })
	return spec
}

// CheckLimits returns an error if the store has no room for services.
func CheckLimits(c Store, specs []*api.ServiceSpec) (err error) {
	c.Store().View(func(tx store.ReadTx) { err = limits.CheckServices(tx, specs...) })
	return err
}

// PlaceName returns the name of a task's slot, "slot 1", or of its node in a global
// service, "node vm".
func (v ServiceView) PlaceName(slot uint64, nodeID string) string {
	if slot != 0 {
		return "slot " + strconv.FormatUint(slot, 10)
	}
	return "node " + cmp.Or(v.Host(nodeID), nodeID)
}

// Flapping returns the data by which healthcheck.Flap decides whether a slot, or a node
// of a global service, is flapping. dips are those of its running task.
func Flapping(view ServiceView, slot uint64, nodeID string, dips []time.Time, now time.Time) healthcheck.Flap {
	f := healthcheck.Flap{Dips: dips}
	for _, b := range orchestrator.BudgetOf(view.Service, view.Tasks, now) {
		if b.Slot == slot && (slot != 0 || b.NodeID == nodeID) {
			f.Used, f.Max, f.Window = b.Used, b.Max, b.Window
		}
	}
	for _, t := range view.Tasks {
		if t.Slot == slot && (slot != 0 || t.NodeID == nodeID) && t.Status.State == api.TaskStateFailed {
			f.Failures = append(f.Failures, swarmspec.Time(t.Status.Timestamp))
		}
	}
	return f
}

// ImageOf returns the image of a task, or "" if it is no container.
func ImageOf(t api.TaskSpec) string {
	if c := t.GetContainer(); c != nil {
		return c.Image
	}
	return ""
}

// ServiceWriter stores admitted specs, with the image and the registry credentials that their tasks get.
type ServiceWriter struct {
	Cluster Control
	// Pin returns ref with the ID of its image as the digest, if the image is in no registry.
	Pin func(ref string) (pinned string, ok bool)
}

// Create creates a service and returns its ID. auth is an X-Registry-Auth header, or "".
func (w ServiceWriter) Create(ctx context.Context, spec *api.ServiceSpec, auth string) (string, error) {
	if auth != "" {
		spec.Task.GetContainer().PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: auth}
	}
	w.pinImage(spec.Task.GetContainer())
	resp, err := w.Cluster.Control().CreateService(ctx, &api.CreateServiceRequest{Spec: spec})
	if err != nil {
		return "", err
	}
	return resp.Service.ID, nil
}

// Update updates a service if it still has the version that the client saw. Without auth it keeps
// the credentials of the spec that authFrom names.
func (w ServiceWriter) Update(ctx context.Context, req *api.UpdateServiceRequest, version uint64, auth, authFrom string) error {
	prepare := w.Prepare
	if req.Rollback != api.UpdateServiceRequest_NONE {
		prepare = w.prepareImage // tasks with the earlier spec may still run, so it keeps its own order
	}
	return Retry(ctx, func() error {
		got, err := w.Cluster.Control().GetService(ctx, &api.GetServiceRequest{ServiceID: req.ServiceID})
		if err != nil {
			return err
		}
		if ServiceVersion(got.Service) != version {
			return ErrStale
		}
		if err := prepare(req.Spec, got.Service, auth, authFrom); err != nil {
			return err
		}
		req.ServiceVersion = &got.Service.Meta.Version
		_, err = w.Cluster.Control().UpdateService(ctx, req)
		return err
	})
}

// Prepare gives a spec the image, the credentials and the order of lists with which Update would store it.
func (w ServiceWriter) Prepare(spec *api.ServiceSpec, current *api.Service, auth, authFrom string) error {
	revision.KeepOrder(spec, current)
	return w.prepareImage(spec, current, auth, authFrom)
}

func (w ServiceWriter) prepareImage(spec *api.ServiceSpec, current *api.Service, auth, authFrom string) error {
	if err := keepAuth(spec, current, auth, authFrom); err != nil {
		return err
	}
	if container := spec.Task.GetContainer(); container.Image != ImageOf(current.Spec.Task) || strings.Contains(container.Image, "@") {
		w.pinImage(container) // otherwise scaling an old service would replace its tasks
	}
	return nil
}

// pinImage makes all tasks run this node's image, if it is in no registry. Other nodes get it from here, and
// building it again changes nothing until the service is updated.
func (w ServiceWriter) pinImage(container *api.ContainerSpec) {
	if pinned, ok := w.Pin(container.Image); ok {
		container.Image = pinned
		container.PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: swarmspec.FromCluster}
	}
}

// keepAuth adds registry credentials to spec: those of the request, or else those of
// the current service, so that an update does not lose them.
func keepAuth(spec *api.ServiceSpec, current *api.Service, auth, from string) error {
	container := spec.Task.GetContainer()
	if auth != "" {
		container.PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: auth}
		return nil
	}
	source := &current.Spec
	switch from {
	case "", swarm.RegistryAuthFromSpec:
	case swarm.RegistryAuthFromPreviousSpec:
		if source = current.PreviousSpec; source == nil {
			return fault.Invalid("service does not have a previous spec")
		}
	default:
		return fault.Invalid("unsupported registryAuthFrom value %s", from)
	}
	c := source.Task.GetContainer()
	if c == nil || c.PullOptions != nil && c.PullOptions.RegistryAuth == swarmspec.FromCluster && c.Image != container.Image {
		return nil
	}
	container.PullOptions = c.PullOptions
	return nil
}
