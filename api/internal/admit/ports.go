// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/objects"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/util/fault"
	"satld/internal/util/nested"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// portTrialsLimit bounds the search for ports that are in use. It binds each one, and for a long range on a slow
// host that would use up the time of the request.
const portTrialsLimit = 3 * time.Second

// admitPorts checks the published ports of a service. The leader refuses ports that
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
			return about(string(p.Protocol), fault.Invalid("invalid published port: unknown protocol %q", p.Protocol))
		}
		switch p.PublishMode {
		case "", swarm.PortConfigPublishModeIngress, swarm.PortConfigPublishModeHost:
		default:
			return about(string(p.PublishMode), fault.Invalid("invalid published port: unknown publish mode %q", p.PublishMode))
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
	const listedAsGiven = 8
	if len(ports) > listedAsGiven { // Docker's CLI shuffles the ports of a range
		slices.SortStableFunc(ports, func(a, b healthcheck.PublishedPort) int {
			return cmp.Or(cmp.Compare(a.Proto, b.Proto), cmp.Compare(a.Published, b.Published))
		})
	}
	return ports
}

// portWarnings warns about published ports that a `docker run` container or a
// process on this node already uses. They are not refused, because the service may
// run on other nodes. Ports that the service already had are not checked again.
func (k *Checker) portWarnings(spec *api.ServiceSpec, current *api.Service) (warnings []string) {
	if spec.Endpoint == nil || !slices.ContainsFunc(spec.Endpoint.Ports, func(p *api.PortConfig) bool { return p.PublishedPort != 0 }) {
		return nil
	}
	had := usersOf(spec.Endpoint.Ports)
	if current != nil && current.Spec.Endpoint != nil {
		for _, p := range current.Spec.Endpoint.Ports {
			had.add(spec.Annotations.Name, swarmspec.Ports(p))
		}
	}
	containers, tasks := usersOf(spec.Endpoint.Ports), usersOf(spec.Endpoint.Ports)
	for _, c := range k.Containers.List() {
		switch {
		case !c.State.Live(): // a stopped container holds no port
		case c.TaskID == "":
			containers.add(c.Name, c.Ports)
		default:
			tasks.add(c.Name, c.Ports)
		}
	}
	begun := time.Now()
	for i, published := range spec.Endpoint.Ports {
		if time.Since(begun) > portTrialsLimit {
			return append(warnings, fmt.Sprintf("node %s is too busy to check whether its processes use %d more ports of service %s; `satl status %[3]s` will show those that are in use",
				k.NodeName, len(spec.Endpoint.Ports)-i, spec.Annotations.Name))
		}
		for _, p := range swarmspec.SetProxyProtocol(swarmspec.Ports(published), spec.Annotations.Labels) {
			// satld itself may listen for a task whose service has just given the port up.
			if p.Published == 0 || had.find(p) != "" || tasks.find(p) != "" {
				continue
			}
			if warning := k.portWarning(spec.Annotations.Name, p, containers.find(p)); warning != "" {
				warnings = append(warnings, warning)
			}
		}
	}
	return warnings
}

// portWarning returns the warning about one port of a service, or "". container publishes it too, or is "".
func (k *Checker) portWarning(service string, p redirect.Port, container string) string {
	switch {
	case container != "":
		return fmt.Sprintf("port %s is published by container %s on node %s: new connections there may reach the container instead of service %s",
			p.Key(), container, k.NodeName, service)
	case !k.processUses(p.Key()):
		return ""
	case p.ProxyProtocol:
		return fmt.Sprintf("port %s is in use by a process on node %s: new connections there reach that process and not service %s, because satld cannot listen on the port",
			p.Key(), k.NodeName, service)
	}
	return fmt.Sprintf("port %s is in use by a process on node %s: while service %s publishes it, new connections reach the service and not that process",
		p.Key(), k.NodeName, service)
}

// processUses reports whether a process of this node listens on a port at its address.
func (k *Checker) processUses(port redirect.Key) bool {
	if port.AnyHost() {
		return k.PortBusy(port.Proto, uint32(port.Published))
	}
	return errors.Is(executor.CheckHostPort(port.Proto, port.HostIP.String(), uint32(port.Published)), syscall.EADDRINUSE)
}

// portUsers has the names of those that publish ports, by the number of the port.
type portUsers map[uint16]map[redirect.Key]string

// usersOf returns a portUsers that ignores all but some ports. Another service may have thousands.
func usersOf(ports []*api.PortConfig) portUsers {
	u := make(portUsers, len(ports))
	for _, p := range ports {
		u[uint16(p.PublishedPort)] = nil //nolint:gosec // range checked by admitPorts
	}
	return u
}

func (u portUsers) add(name string, ports []redirect.Port) {
	for _, p := range ports {
		if _, wanted := u[p.Published]; !wanted {
			continue
		}
		for _, key := range p.Keys() {
			nested.Put(u, p.Published, key, name)
		}
	}
}

// find returns the name of one that has a port on a common address, or "".
func (u portUsers) find(p redirect.Port) string {
	for key, name := range u[p.Published] {
		if slices.ContainsFunc(p.Keys(), key.Overlaps) {
			return name
		}
	}
	return ""
}

// encryptionWarnings warns if a service in an encrypted network gets connections through an ingress network that is not.
func (c *Change) encryptionWarnings() []string {
	if c.Next.Endpoint == nil || !slices.ContainsFunc(c.Next.Endpoint.Ports, func(p *api.PortConfig) bool { return p.PublishMode == api.PublishModeIngress }) {
		return nil
	}
	planned := c.request.networks
	var plainIngress, encrypted bool
	for _, n := range slices.AppendSeq(objects.Networks(c.k.Cluster), maps.Values(planned)) {
		attached := slices.ContainsFunc(c.Next.Task.Networks, func(a *api.NetworkAttachmentConfig) bool { return a.Target == n.ID || planned[a.Target] == n })
		encrypted = encrypted || attached && swarmspec.IsEncrypted(n)
		plainIngress = plainIngress || n.Spec.Ingress && !swarmspec.IsEncrypted(n)
	}
	if !plainIngress || !encrypted {
		return nil
	}
	return []string{"connections to published ports reach tasks on other nodes through the ingress network, which is not encrypted: " +
		"to change that, create it again with --ingress --opt encrypted"}
}

// PortInUse reports whether a process on this host uses a port. It ignores those that listen on
// IPv6 only, as satld does for services that have just been removed.
func PortInUse(proto string, port uint32) bool {
	return executor.CheckHostPort(proto, "0.0.0.0", port) != nil
}
