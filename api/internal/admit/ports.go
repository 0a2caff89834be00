// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/objects"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// admitPorts checks the published ports of a service. SwarmKit refuses ports that
// another service in the cluster publishes.
func admitPorts(spec *swarm.ServiceSpec) error {
	e := spec.EndpointSpec
	if e == nil {
		return nil
	}
	switch e.Mode {
	case "", swarm.ResolutionModeVIP, swarm.ResolutionModeDNSRR:
	default:
		return fault.Invalid("invalid resolution mode: %q", e.Mode)
	}
	for _, p := range e.Ports {
		switch p.Protocol {
		case "", swarm.PortConfigProtocolTCP, swarm.PortConfigProtocolUDP, swarm.PortConfigProtocolSCTP:
		default:
			return fault.Invalid("invalid published port: unknown protocol %q", p.Protocol)
		}
		switch p.PublishMode {
		case "", swarm.PortConfigPublishModeIngress, swarm.PortConfigPublishModeHost:
		default:
			return fault.Invalid("invalid published port: unknown publish mode %q", p.PublishMode)
		}
		if p.TargetPort == 0 || p.TargetPort > 65535 {
			return fault.Invalid("invalid target port %d: must be between 1 and 65535", p.TargetPort)
		}
		if p.PublishedPort > 65535 {
			return fault.Invalid("invalid published port %d: must be at most 65535", p.PublishedPort)
		}
	}
	return nil
}

// publishedPorts returns the ports of a spec as healthcheck's messages need them.
func publishedPorts(spec *swarm.ServiceSpec) []healthcheck.PublishedPort {
	if spec.EndpointSpec == nil {
		return nil
	}
	var ports []healthcheck.PublishedPort
	for _, p := range spec.EndpointSpec.Ports {
		ports = append(ports, healthcheck.PublishedPort{Published: p.PublishedPort, Target: p.TargetPort, Proto: string(p.Protocol)})
	}
	return ports
}

// portKey identifies a port of a host.
type portKey struct {
	proto string
	port  uint32
}

func keyOf(p swarm.PortConfig) portKey {
	return portKey{string(cmp.Or(p.Protocol, swarm.PortConfigProtocolTCP)), p.PublishedPort}
}

// portWarnings warns about published ports that a `docker run` container or a
// process on this node already uses. They are not refused, because the service may
// run on other nodes. Ports that the service already had are not checked again.
func (k *Checker) portWarnings(spec *swarm.ServiceSpec, current *api.Service) []string {
	if spec.EndpointSpec == nil || !slices.ContainsFunc(spec.EndpointSpec.Ports, func(p swarm.PortConfig) bool { return p.PublishedPort != 0 }) {
		return nil
	}
	had := make(map[portKey]bool)
	if current != nil && current.Spec.Endpoint != nil {
		for _, p := range current.Spec.Endpoint.Ports {
			had[portKey{strings.ToLower(p.Protocol.String()), p.PublishedPort}] = true
		}
	}
	containers := publishingContainers(k.Containers.List())
	var warnings []string
	for _, p := range spec.EndpointSpec.Ports {
		key := keyOf(p)
		if p.PublishedPort == 0 || had[key] {
			continue
		}
		if name, taken := containers[key]; taken {
			warnings = append(warnings, fmt.Sprintf("port %d/%s is published by container %s on node %s: new connections there may reach the container instead of service %s",
				p.PublishedPort, key.proto, name, k.NodeName, spec.Name))
		} else if busy := k.PortBusy(key.proto, p.PublishedPort); busy && key.proto == "tcp" && expectsHeader(spec) {
			warnings = append(warnings, fmt.Sprintf("port %d/%s is in use by a process on node %s: new connections there reach that process and not service %s, because satld cannot listen on the port",
				p.PublishedPort, key.proto, k.NodeName, spec.Name))
		} else if busy {
			warnings = append(warnings, fmt.Sprintf("port %d/%s is in use by a process on node %s: while service %s publishes it, new connections reach the service and not that process",
				p.PublishedPort, key.proto, k.NodeName, spec.Name))
		}
	}
	return warnings
}

// encryptionWarnings warns if a service in an encrypted network gets connections through an ingress network that is not.
func (k *Checker) encryptionWarnings(spec *api.ServiceSpec) (warnings []string) {
	if spec.Endpoint == nil || !slices.ContainsFunc(spec.Endpoint.Ports, func(p *api.PortConfig) bool { return p.PublishMode == api.PublishModeIngress }) {
		return nil
	}
	var plainIngress, encrypted bool
	for _, n := range objects.Networks(k.Cluster) {
		attached := slices.ContainsFunc(spec.Task.Networks, func(a *api.NetworkAttachmentConfig) bool { return a.Target == n.ID })
		encrypted = encrypted || attached && swarmspec.IsEncrypted(n)
		plainIngress = plainIngress || n.Spec.Ingress && !swarmspec.IsEncrypted(n)
	}
	if !plainIngress || !encrypted {
		return nil
	}
	return []string{"connections to published ports reach tasks on other nodes through the ingress network, which is not encrypted: " +
		"to change that, create it again with --ingress --opt encrypted"}
}

// publishingContainers returns the names of running `docker run` containers by
// published port. A stopped container holds no port.
func publishingContainers(list []executor.Snapshot) map[portKey]string {
	names := make(map[portKey]string)
	for _, c := range list {
		if c.TaskID != "" || !c.State.Live() {
			continue
		}
		for _, p := range c.Ports {
			names[portKey{p.Proto, uint32(p.Published)}] = c.Name
		}
	}
	return names
}

// PortInUse reports whether a process on this host uses a port. It ignores those that listen on
// IPv6 only, as satld does for services that have just been removed.
func PortInUse(proto string, port uint32) bool {
	return executor.CheckHostPort(proto, "0.0.0.0", port) != nil
}
