// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"slices"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/dockerlabel"
)

// runLabel marks the services that stand for containers of `satl run` in SatL.
const runLabel = "satl.autostart"

// translateSatL changes the state of a SatL to what means the same in Docker.
func (s *Source) translateSatL() {
	s.Services = slices.DeleteFunc(s.Services, func(service swarm.Service) bool { return service.Spec.Labels[runLabel] != "" })
	for i := range s.Services {
		spec := &s.Services[i].Spec
		addStackLabel(spec.Labels)
		if spec.EndpointSpec != nil { // always dnsrr, with which Docker's API refuses to publish ports
			spec.EndpointSpec.Mode = swarm.ResolutionModeVIP
		}
		// SatL attaches tasks to the node's default network instead of any other bridge.
		spec.TaskTemplate.Networks = slices.DeleteFunc(spec.TaskTemplate.Networks, func(a swarm.NetworkAttachmentConfig) bool {
			return slices.ContainsFunc(s.Networks, func(n network.Summary) bool { return n.Name == s.networkName(a.Target) && n.Driver == "bridge" })
		})
	}
	for _, n := range s.Networks {
		addStackLabel(n.Labels)
		for i := range n.IPAM.Config {
			n.IPAM.Config[i].Gateway = "" // the node's own address in the network
		}
	}
}

func addStackLabel(labels map[string]string) {
	if project := labels[dockerlabel.ComposeProject]; project != "" {
		labels[dockerlabel.Stack] = project
	}
}
