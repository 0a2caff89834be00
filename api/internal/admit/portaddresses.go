// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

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

// checkPortNodes refuses ports with addresses while a node would ignore these. Such a node gets no
// session, but it still follows the directory, so that its ports keep working.
func (c *Change) checkPortNodes() error {
	if c.spec.Labels[portaddr.Label] == "" {
		return nil
	}
	for _, n := range objects.Nodes(c.k.Cluster) {
		if swarmspec.EngineLabel(n, swarmspec.AddrLabel) != "" && swarmspec.EngineLabel(n, portaddr.EngineLabel) == "" {
			return inStack(c.spec, under("ports", fault.Conflict(
				"cannot publish a port on one address: node %s runs a release of satld that would publish it on all: upgrade or remove the node", swarmspec.NodeName(n))))
		}
	}
	return nil
}

// addressWarnings warns about addresses of ports that no node is known to have. They are not refused, because
// an alias can be added later.
func (c *Change) addressWarnings() (warnings []string) {
	if c.Next.Endpoint == nil {
		return nil
	}
	for _, a := range portaddr.Singles(c.Next.Endpoint.Ports...) {
		// This node is asked directly, because its last report may be older than the alias.
		if !errors.Is(executor.CheckHostPort("udp", a.String(), 0), syscall.EADDRNOTAVAIL) {
			continue
		}
		if !slices.ContainsFunc(objects.Nodes(c.k.Cluster), func(n *api.Node) bool { return portaddr.NodeHas(n, a) }) {
			warnings = append(warnings, fmt.Sprintf("service %s: no node has reported the address %s, and its ports answer only on a node that has it: add it with %s",
				c.spec.Name, a, portaddr.AliasAdvice(a)))
		}
	}
	return warnings
}
