// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"slices"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/executor"
	"satld/internal/model/facts"
)

// onlyInternal reports whether all networks of a service are known to be internal.
func onlyInternal(spec *swarm.ServiceSpec, attachments []attachment) bool {
	hasWayOut := func(at attachment) bool { return !at.stored.Spec.Internal }
	allKnown := len(attachments) == len(spec.TaskTemplate.Networks)
	return len(attachments) > 0 && allKnown && !slices.ContainsFunc(attachments, hasWayOut)
}

// internalPorts applies Docker's rules to the ports of a service whose networks are all internal. Compose publishes
// none of them, and neither does Swarm in mode host. But a port in mode ingress adds the ingress network, which is
// not internal, and then all ports answer.
func internalPorts(spec *swarm.ServiceSpec, attachments []attachment) Warnings {
	if !onlyInternal(spec, attachments) || spec.EndpointSpec == nil {
		return nil
	}
	usesIngress := slices.ContainsFunc(spec.EndpointSpec.Ports, func(p swarm.PortConfig) bool { return p.PublishMode != swarm.PortConfigPublishModeHost })
	if usesIngress && !facts.OfCompose(spec.Labels) {
		return Say(satl.WarningLasting, spec.Name, fmt.Sprintf("service %s: although all its networks are internal, its published ports answer other hosts and give it a route out, "+
			"as in Docker Swarm: remove the ports to close it", spec.Name))
	}
	return dropPorts(spec, "all its networks are internal, so no port is published, as in Docker; to publish them, also put it into a network that is not internal")
}

// internalPortWarnings warns if a container publishes ports, although all its networks are internal.
func (k *Checker) internalPortWarnings(host *container.HostConfig, endpoints []executor.Endpoint) []string {
	hasWayOut := func(e executor.Endpoint) bool {
		n, err := k.Networks.Find(e.NetworkID, "")
		return err != nil || !n.Internal
	}
	publishes := len(host.PortBindings) > 0 || host.PublishAllPorts
	if !publishes || len(endpoints) == 0 || slices.ContainsFunc(endpoints, hasWayOut) {
		return nil
	}
	return []string{"Published ports do not answer while all networks of the container are internal: to publish them, also connect it to another network"}
}
