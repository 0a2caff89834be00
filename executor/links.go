// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/go-connections/nat"

	"satld/executor/internal/record"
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
				env = append(env, linkVariables("/"+r.Name+"/"+alias, alias, a.Addr.Addr().String(), to)...)
			}
		}
		if _, there := to.Endpoint(network.DefaultID); !there {
			return nil, fault.Conflict("Cannot link to /%s, as it does not belong to the default network", to.Name)
		}
	}
	return env, nil
}

// linkVariables returns the variables for one link, as Docker names them.
func linkVariables(name, alias, addr string, to Record) []string {
	prefix := strings.ToUpper(strings.ReplaceAll(alias, "-", "_"))
	ports := nat.PortSet{}
	maps.Copy(ports, to.Config.ExposedPorts)
	for p := range to.HostConfig.PortBindings {
		ports[p] = struct{}{}
	}
	sorted := slices.SortedFunc(maps.Keys(ports), func(a, b nat.Port) int { return cmp.Or(a.Int()-b.Int(), strings.Compare(b.Proto(), a.Proto())) })
	var env []string
	if len(sorted) > 0 {
		env = append(env, fmt.Sprintf("%s_PORT=%s://%s:%s", prefix, sorted[0].Proto(), addr, sorted[0].Port()))
	}
	for _, p := range sorted {
		of := fmt.Sprintf("%s_PORT_%s_%s", prefix, p.Port(), strings.ToUpper(p.Proto()))
		env = append(env, fmt.Sprintf("%s=%s://%s:%s", of, p.Proto(), addr, p.Port()), of+"_ADDR="+addr, of+"_PORT="+p.Port(), of+"_PROTO="+p.Proto())
	}
	env = append(env, prefix+"_NAME="+name)
	for _, kv := range to.Config.Env {
		if key, _, ok := strings.Cut(kv, "="); ok && key != "HOME" && key != "PATH" {
			env = append(env, prefix+"_ENV_"+kv)
		}
	}
	return env
}
