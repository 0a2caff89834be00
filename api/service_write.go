// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/pkg/namesgenerator"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor"
	"satld/orchestrator"
)

func (h *serviceHandler) create(w http.ResponseWriter, r *http.Request) error {
	var spec swarm.ServiceSpec
	if err := decodeJSON(w, r, &spec); err != nil {
		return err
	}
	auth, err := registryAuth(r)
	if err != nil {
		return err
	}
	if spec.Name == "" {
		spec.Name = namesgenerator.GetRandomName(0)
	}
	grpcSpec, admitted, err := h.admit(r.Context(), &spec, nil)
	if err != nil {
		return err
	}
	if auth != "" {
		grpcSpec.Task.GetContainer().PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: auth}
	}
	h.pinImage(grpcSpec.Task.GetContainer())
	if err := ensureCluster(r.Context(), h.cluster); err != nil {
		return err
	}
	resp, err := h.cluster.Control().CreateService(r.Context(), &api.CreateServiceRequest{Spec: grpcSpec})
	if err != nil {
		return err
	}
	h.logAdmission(spec.Name, admitted)
	return writeJSON(w, http.StatusCreated, &swarm.ServiceCreateResponse{ID: resp.Service.ID, Warnings: admitted.warnings})
}

func (h *serviceHandler) update(w http.ResponseWriter, r *http.Request) error {
	var spec swarm.ServiceSpec
	if err := decodeJSON(w, r, &spec); err != nil {
		return err
	}
	version, err := queryVersion(r, "service")
	if err != nil {
		return err
	}
	rollback := api.UpdateServiceRequest_NONE
	switch v := r.URL.Query().Get("rollback"); v {
	case "", "none":
	case "previous":
		rollback = api.UpdateServiceRequest_PREVIOUS
	default:
		return errInvalid("unrecognized rollback option %s", v)
	}
	auth, err := registryAuth(r)
	if err != nil {
		return err
	}
	current, err := findService(r.Context(), h.cluster.Control(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	if rollback == api.UpdateServiceRequest_PREVIOUS && current.PreviousSpec != nil {
		// The result is the previous spec, not the one in the request.
		shown, err := renderService(current)
		if err != nil {
			return err
		}
		spec = *shown.PreviousSpec
	}
	grpcSpec, admitted, err := h.admit(r.Context(), &spec, current)
	if err != nil {
		return err
	}
	err = updateLoop(r.Context(), func() error {
		got, err := h.cluster.Control().GetService(r.Context(), &api.GetServiceRequest{ServiceID: current.ID})
		if err != nil {
			return err
		}
		if serviceVersion(got.Service) != version {
			return staleVersion{}
		}
		if err := keepAuth(grpcSpec, got.Service, auth, r.URL.Query().Get("registryAuthFrom")); err != nil {
			return err
		}
		if container := grpcSpec.Task.GetContainer(); container.Image != imageOf(got.Service.Spec.Task) || strings.Contains(container.Image, "@") {
			h.pinImage(container) // otherwise scaling an old service would replace its tasks
		}
		_, err = h.cluster.Control().UpdateService(r.Context(), &api.UpdateServiceRequest{
			ServiceID: current.ID, Spec: grpcSpec, ServiceVersion: &got.Service.Meta.Version, Rollback: rollback,
		})
		return err
	})
	if err != nil {
		return err
	}
	h.logAdmission(spec.Name, admitted)
	return writeJSON(w, http.StatusOK, &swarm.ServiceUpdateResponse{Warnings: admitted.warnings})
}

// registryAuth returns the encoded registry credentials of a request, or "". It
// refuses invalid ones.
func registryAuth(r *http.Request) (string, error) {
	encoded := r.Header.Get(registry.AuthHeader)
	if encoded == "" {
		return "", nil
	}
	if _, err := registry.DecodeAuthConfig(encoded); err != nil {
		return "", errInvalid("invalid %s header: %v", registry.AuthHeader, err)
	}
	return encoded, nil
}

// pinImage makes all tasks run this node's image, if it is in no registry. Other nodes get it from here, and
// building it again changes nothing until the service is updated.
func (h *serviceHandler) pinImage(container *api.ContainerSpec) {
	if pinned, ok := h.images.Pin(container.Image); ok {
		container.Image = pinned
		container.PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: executor.FromCluster}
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
			return errInvalid("service does not have a previous spec")
		}
	default:
		return errInvalid("unsupported registryAuthFrom value %s", from)
	}
	c := source.Task.GetContainer()
	if c == nil || c.PullOptions != nil && c.PullOptions.RegistryAuth == executor.FromCluster && c.Image != container.Image {
		return nil
	}
	container.PullOptions = c.PullOptions
	return nil
}

// admit checks a spec, fills in defaults, resolves its networks, and converts it for
// the store. current is the service to update, nil at creation.
func (h *serviceHandler) admit(ctx context.Context, spec *swarm.ServiceSpec, current *api.Service) (*api.ServiceSpec, admission, error) {
	admitted, err := admit(spec)
	if err != nil {
		return nil, admission{}, err
	}
	if spec.Labels[orchestrator.LabelAfter] != "" {
		others, err := serviceLabelsByName(h.cluster.Store())
		if err != nil {
			return nil, admission{}, err
		}
		if err := admitStartOrder(spec, others); err != nil {
			return nil, admission{}, inStack(spec, err)
		}
	}
	onHost, err := h.resolveNetworks(ctx, spec)
	if err != nil {
		return nil, admission{}, err
	}
	grpcSpec, err := storedSpec(spec)
	if err != nil {
		return nil, admission{}, err
	}
	if onHost && admitted.published != "" {
		admitted.warnings = append(admitted.warnings, fmt.Sprintf("service %s: published ports are discarded when using host network mode", spec.Name))
	} else {
		admitted.warnings = append(admitted.warnings, h.portWarnings(spec, current)...)
	}
	admitted.warnings = append(admitted.warnings, h.encryptionWarnings(grpcSpec)...)
	return grpcSpec, admitted, nil
}

// logAdmission logs the warnings about a spec and the defaults written into it.
func (h *serviceHandler) logAdmission(name string, a admission) {
	if a.applied != "" {
		// One string instead of fields, because operators search for this exact text
		// and log formats would add quotes.
		//nolint:sloglint // see above
		h.log.Info(fmt.Sprintf("tighter health probe defaults applied to a published service name=%s published=%s applied=%s",
			name, a.published, a.applied))
	}
	for _, warning := range a.warnings {
		h.log.Warn(warning, "name", name) //nolint:sloglint // the text that the client gets
	}
}
