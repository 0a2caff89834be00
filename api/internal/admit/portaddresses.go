// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"errors"
	"fmt"
	"net/netip"
	"syscall"

	"github.com/docker/docker/api/types/swarm"

	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/model/portaddr"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// admitPortAddresses checks the addresses of published ports, and writes them into the ports.
func admitPortAddresses(spec *swarm.ServiceSpec) error {
	if err := portaddr.Apply(spec); err != nil {
		return fault.Invalid("%v", err)
	}
	return nil
}

// checkPortNodes refuses ports with addresses while a node would ignore these. The dispatcher checks
// the nodes that have not described themselves yet.
func (k *Checker) checkPortNodes(spec *swarm.ServiceSpec) error {
	if spec.Labels[portaddr.Label] == "" {
		return nil
	}
	for _, n := range objects.Nodes(k.Cluster) {
		if swarmspec.EngineLabel(n, swarmspec.AddrLabel) != "" && swarmspec.EngineLabel(n, portaddr.EngineLabel) == "" {
			return inStack(spec, under("ports", fault.Conflict(
				"cannot publish a port on one address: node %s runs a release of satld that would publish it on all: upgrade or remove the node", swarmspec.NodeName(n))))
		}
	}
	return nil
}

// addressWarnings warns about addresses of ports that this node lacks. Another node may have them.
func (k *Checker) addressWarnings(spec *swarm.ServiceSpec) (warnings []string) {
	if spec.EndpointSpec == nil {
		return nil
	}
	seen := make(map[netip.Addr]bool)
	for _, p := range spec.EndpointSpec.Ports {
		for _, a := range portaddr.Addrs(p.Name) {
			if a.IsValid() && !seen[a] && errors.Is(executor.CheckHostPort("udp", a.String(), 0), syscall.EADDRNOTAVAIL) {
				warnings = append(warnings, fmt.Sprintf("service %s: node %s does not have the address %s: its ports answer only on a node that has it", spec.Name, k.NodeName, a))
			}
			seen[a] = true
		}
	}
	return warnings
}
