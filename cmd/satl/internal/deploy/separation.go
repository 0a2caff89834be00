// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"cmp"
	"context"
	"slices"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
)

// noteSeparation notes warnings about what tasks share on one machine, but not on several.
func (p *Plan) noteSeparation(ctx context.Context, existing existingNetworks, specs []swarm.ServiceSpec) error {
	warnings := separated(existing, p.networks, specs)
	if len(warnings) == 0 {
		return nil
	}
	nodes, err := p.daemon.NodeList(ctx, swarm.NodeListOptions{})
	if len(nodes) > 1 {
		p.lasting = append(p.lasting, warnings...)
	}
	return err
}

func separated(existing existingNetworks, planned []network.CreateRequest, specs []swarm.ServiceSpec) (warnings []string) {
	const bridge = " is a bridge, which connects only the tasks of one node: "
	for _, n := range existing.shared {
		if n.Driver == network.NetworkBridge {
			warnings = append(warnings, "network "+n.Name+bridge+"keep its services on one node, or create it again with 'satl network create -d overlay --attachable "+n.Name+"'")
		}
	}
	for _, n := range existing.own {
		if n.Driver == network.NetworkBridge {
			warnings = append(warnings, "network "+n.Name+bridge+"'satl compose down' and 'up' make it an overlay network")
		}
	}
	for _, n := range planned {
		if n.Driver == network.NetworkBridge {
			warnings = append(warnings, "network "+n.Name+bridge+"remove its driver from the file")
		}
	}
	for _, spec := range specs {
		for _, volume := range perNodeVolumes(&spec) {
			if spreads(spec) {
				warnings = append(warnings, "the replicas of service "+spec.Name+" get a separate "+volume.String()+
					" on each node: to share one, give the service the label "+volumeapi.LabelShared+"=true")
			}
		}
	}
	return warnings
}

// spreads reports whether a service has several replicas, and says nothing about their nodes or volumes.
func spreads(spec swarm.ServiceSpec) bool {
	if p := spec.TaskTemplate.Placement; p != nil && len(p.Constraints) > 0 {
		return false
	}
	return mayShare(spec) && *cmp.Or(spec.Mode.Replicated.Replicas, new(uint64)) > 1
}

// mayShare reports whether a service is replicated, and neither asks for several nodes nor says what its replicas share.
func mayShare(spec swarm.ServiceSpec) bool {
	if p := spec.TaskTemplate.Placement; p != nil && (p.MaxReplicas > 0 || len(p.Preferences) > 0) {
		return false
	}
	inHostMode := func(p swarm.PortConfig) bool { return p.PublishMode == swarm.PortConfigPublishModeHost }
	if e := spec.EndpointSpec; e != nil && slices.ContainsFunc(e.Ports, inHostMode) {
		return false
	}
	return spec.Mode.Replicated != nil && spec.Labels[volumeapi.LabelShared] == ""
}

// shareVolumes lets the replicas of a service share their volumes, as in Docker Compose.
func shareVolumes(spec *swarm.ServiceSpec) {
	if mayShare(*spec) && len(perNodeVolumes(spec)) > 0 {
		spec.Labels[volumeapi.LabelShared] = "true"
	}
}

// perNodeVolumes returns the volumes of which each node would create an empty one of its own.
func perNodeVolumes(spec *swarm.ServiceSpec) []traits.Data {
	return slices.DeleteFunc(traits.OfRequest(spec).Data, func(d traits.Data) bool {
		created := d.Kind == traits.Volume && d.Device() == ""
		return !created || d.Place != traits.OnNode || d.Sharing != traits.PerNode
	})
}
