// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/limits"
)

// stackLabel is the label that `stack deploy` sets to the stack's name.
const stackLabel = "com.docker.stack.namespace"

// keyError is an error about one key of a service in a Compose file.
type keyError struct {
	error
	key string
}

func (e keyError) Unwrap() error { return e.error }

// under returns err as an error about a key, unless it already has one. It returns nil if
// err is nil.
func under(key string, err error) error {
	if err == nil || key == "" || errors.As(err, new(keyError)) {
		return err
	}
	return keyError{err, key}
}

// inStack adds the place in the Compose file to an error about a service of a stack:
// services.db.logging.
func inStack(spec *swarm.ServiceSpec, err error) error {
	stack := spec.Labels[stackLabel]
	if err == nil || stack == "" {
		return err
	}
	place := "services." + strings.TrimPrefix(spec.Name, stack+"_")
	if keyed := new(keyError); errors.As(err, keyed) {
		place += "." + keyed.key
	}
	return fmt.Errorf("%s: %w", place, err)
}

// stackHandler checks stacks before they are deployed.
type stackHandler struct {
	cluster  clusterStore
	networks *networkHandler
}

func (h *stackHandler) routes(r routes) { r.post("/satl/v1/stacks/check", h.check) }

// check returns an error if the networks and services of a stack could not all be created.
// It stores nothing.
func (h *stackHandler) check(w http.ResponseWriter, r *http.Request) error {
	var stack satl.Stack
	if err := decodeJSON(w, r, &stack); err != nil {
		return err
	}
	planned := make(map[string]bool)
	for _, n := range stack.Networks {
		planned[n.Name] = true
		if _, err := h.networks.catalog.find(n.Name, ""); err == nil {
			continue // `stack deploy` uses it as it is
		}
		if _, _, err := h.networks.plan(&n); err != nil {
			return fmt.Errorf("networks.%s: %w", strings.TrimPrefix(n.Name, n.Labels[stackLabel]+"_"), err)
		}
	}
	ports, err := h.publishedByOthers(stack.Services)
	if err != nil {
		return err
	}
	others, err := serviceLabelsByName(h.cluster.Store())
	if err != nil {
		return err
	}
	for _, spec := range stack.Services {
		others[spec.Name] = spec.Labels
	}
	var specs []*api.ServiceSpec
	for i := range stack.Services {
		spec := &stack.Services[i]
		if _, err := admit(spec); err != nil {
			return err
		}
		if err := admitStartOrder(spec, others); err != nil {
			return inStack(spec, err)
		}
		converted, err := storedSpec(spec)
		if err != nil {
			return inStack(spec, err)
		}
		specs = append(specs, converted)
		for _, n := range spec.TaskTemplate.Networks {
			if planned[n.Target] {
				continue
			}
			if _, err := h.networks.catalog.find(n.Target, ""); err != nil {
				return inStack(spec, under("networks", err))
			}
		}
		if err := claimPorts(ports, spec); err != nil {
			return inStack(spec, under("ports", err))
		}
	}
	h.cluster.Store().View(func(tx store.ReadTx) { err = limits.CheckServices(tx, specs...) })
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// publishedByOthers returns the names of the services in the cluster by the port that they
// publish on every node, without those that the stack replaces.
func (h *stackHandler) publishedByOthers(replaced []swarm.ServiceSpec) (map[portKey]string, error) {
	var services []*api.Service
	var err error
	h.cluster.Store().View(func(tx store.ReadTx) { services, err = store.FindServices(tx, store.All) })
	if err != nil {
		return nil, fmt.Errorf("list services: %w", err)
	}
	ports := make(map[portKey]string)
	for _, s := range services {
		name := s.Spec.Annotations.Name
		if slices.ContainsFunc(replaced, func(r swarm.ServiceSpec) bool { return r.Name == name }) {
			continue
		}
		var published []*api.PortConfig
		switch {
		case s.Endpoint != nil: // with the ports that the cluster picked
			published = s.Endpoint.Ports
		case s.Spec.Endpoint != nil:
			published = s.Spec.Endpoint.Ports
		}
		for _, p := range published {
			if p.PublishMode == api.PublishModeIngress {
				ports[portKey{strings.ToLower(p.Protocol.String()), p.PublishedPort}] = name
			}
		}
	}
	return ports, nil
}

// claimPorts adds the ports that a service publishes on every node, and returns an error if
// another service has one of them. That is SwarmKit's rule, and its text.
func claimPorts(taken map[portKey]string, spec *swarm.ServiceSpec) error {
	if spec.EndpointSpec == nil {
		return nil
	}
	for _, p := range spec.EndpointSpec.Ports {
		if p.PublishedPort == 0 || p.PublishMode == swarm.PortConfigPublishModeHost {
			continue
		}
		if other, used := taken[keyOf(p)]; used && other != spec.Name {
			return errInvalid("port '%d' is already in use by service '%s'", p.PublishedPort, other)
		}
		taken[keyOf(p)] = spec.Name
	}
	return nil
}
