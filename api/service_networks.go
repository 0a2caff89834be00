// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"slices"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

// resolveNetworks replaces network names in a spec by IDs. A service can refer only
// to networks in the store, so the first service that uses a predefined network adds
// an object for it. onHost reports whether the tasks are in the host network.
func (h *serviceHandler) resolveNetworks(ctx context.Context, spec *swarm.ServiceSpec) (onHost bool, err error) {
	t := &spec.TaskTemplate
	if len(t.Networks) == 0 {
		t.Networks = spec.Networks //nolint:staticcheck // deprecated, but old clients send it
	}
	spec.Networks = nil //nolint:staticcheck
	seen := make(map[string]bool)
	for i := range t.Networks {
		attachment := &t.Networks[i]
		n, err := h.networks.find(attachment.Target, "")
		if err != nil {
			return false, err
		}
		switch {
		case n.none():
			return false, errNotSupported("services without a network are not supported")
		case seen[n.ID]:
			return false, errInvalid("network %s is listed twice", n.Name)
		case n.host() && len(t.Networks) > 1:
			return false, errInvalid("the host network cannot be combined with other networks")
		case n.host():
			onHost = true
			if err := admitOnHost(spec); err != nil {
				return false, err
			}
		}
		seen[n.ID] = true
		attachment.Target = n.ID
		if n.predefined {
			if err := h.ensureStored(ctx, storeObject(n)); err != nil {
				return false, err
			}
		}
	}
	return onHost, nil
}

// admitOnHost refuses what tasks cannot have in the host network. Their ports of mode host are
// discarded, like those of a container.
func admitOnHost(spec *swarm.ServiceSpec) error {
	if e := spec.EndpointSpec; e != nil && slices.ContainsFunc(e.Ports, func(p swarm.PortConfig) bool { return p.PublishMode != swarm.PortConfigPublishModeHost }) {
		return errInvalid("ports cannot be published in mode ingress by a service in the host network: its tasks listen on the host itself")
	}
	c, h := asContainer(spec.TaskTemplate.ContainerSpec)
	h.NetworkMode = network.NetworkHost
	return inStack(spec, checkOptions(c, h))
}

// storeObject returns the store's object for a predefined network.
func storeObject(n *netInfo) *api.Network {
	return &api.Network{
		ID: n.ID,
		Spec: api.NetworkSpec{
			Annotations:  api.Annotations{Name: n.Name, Labels: map[string]string{predefinedLabel: "true"}},
			DriverConfig: &api.Driver{Name: n.Driver},
		},
		DriverState: &api.Driver{Name: n.Driver},
	}
}

// ensureStored stores n unless it exists.
func (h *serviceHandler) ensureStored(ctx context.Context, n *api.Network) error {
	if h.stored(n) {
		return nil
	}
	err := h.cluster.CreateNetwork(ctx, n)
	if err != nil && !h.stored(n) { // a concurrent request may have stored it
		return err
	}
	return nil
}

func (h *serviceHandler) stored(n *api.Network) (found bool) {
	h.cluster.Store().View(func(tx store.ReadTx) { found = store.GetNetwork(tx, n.ID) != nil })
	return found
}
