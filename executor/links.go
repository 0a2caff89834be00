// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"

	"satld/executor/internal/record"
	"satld/executor/internal/spec"
	"satld/internal/fault"
	"satld/network"
)

// linkEnv returns the variables with which `run --link` describes linked containers in the
// default network. They must be running. Names of links resolve in all networks, through DNS.
func (m *networkSetup) linkEnv(r Record) ([]string, error) {
	var env []string
	for _, link := range r.HostConfig.Links {
		name, alias := record.SplitLink(link)
		c, err := m.registry.find(name)
		if err != nil {
			return nil, fmt.Errorf("link to %s: %w", name, err)
		}
		to := c.record()
		if !to.State.Live() {
			return nil, fault.Conflict("Cannot link to a non running container: /%s AS /%s/%s", to.Name, r.Name, alias)
		}
		if _, here := r.Endpoint(network.DefaultID); !here {
			continue // as in Docker: in other networks a link is only a name
		}
		for _, a := range m.networks.Attachments(to.RuntimeID()) {
			if a.NetworkID == network.DefaultID {
				env = append(env, spec.LinkVariables("/"+r.Name+"/"+alias, alias, a.Addr.Addr().String(), to)...)
			}
		}
		if _, there := to.Endpoint(network.DefaultID); !there {
			return nil, fault.Conflict("Cannot link to /%s, as it does not belong to the default network", to.Name)
		}
	}
	return env, nil
}
