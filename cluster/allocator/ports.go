// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/portaddr"
	"satld/internal/store/records"
)

// Services that do not request a specific port get an automatic one from Docker's range.
const (
	autoPortFirst = 30000
	autoPortLast  = 32767
)

// portClaims are the published ports of the cluster's services.
type portClaims = portaddr.Claims[*api.Service]

// portPlan is the result of planPorts.
type portPlan struct {
	// endpoints are the endpoints to write, by service ID; nil removes one.
	endpoints map[string]*api.Endpoint
	// blocked are the services whose ports are not available, with the reason.
	blocked map[string]string
}

// planPorts assigns to every service the ports that its spec requests. A service keeps an
// automatic port over updates if the port's name, protocol, target and mode stay the same. If
// two services request the same port on a common address, the older one gets it. The plan is empty
// if all services have their ports.
func planPorts(services []*api.Service) portPlan {
	p := portPlan{endpoints: map[string]*api.Endpoint{}, blocked: map[string]string{}}
	used := portClaims{}
	wanted := map[portaddr.Number]bool{} // requested by number, so not available as automatic ports
	var todo []*api.Service
	for _, s := range services {
		for _, c := range specPorts(s) {
			if c.PublishedPort != 0 {
				wanted[portaddr.NumberOf(c)] = true
			}
		}
		if portsSettled(s) {
			used.Add(s, endpointPorts(s)...)
			continue
		}
		todo = append(todo, s)
		for _, c := range keptPorts(s) {
			used.Add(s, c)
		}
	}
	slices.SortFunc(todo, records.OldestFirst)
	for _, s := range todo {
		ports, err := assign(s, used, wanted)
		switch {
		case err != nil:
			p.blocked[s.ID] = err.Error()
		case s.Spec.Endpoint == nil:
			p.endpoints[s.ID] = nil
		default:
			p.endpoints[s.ID] = &api.Endpoint{Spec: s.Spec.Endpoint.Copy(), Ports: ports}
		}
	}
	return p
}

// assign chooses the ports of one service and marks them as used.
func assign(s *api.Service, used portClaims, wanted map[portaddr.Number]bool) ([]*api.PortConfig, error) {
	kept := keptPorts(s)
	var out []*api.PortConfig
	for i, c := range specPorts(s) {
		c = c.Copy()
		switch {
		case c.PublishedPort != 0:
			if rival, found := used.Rival(c); found && rival.Holder.ID != s.ID {
				return nil, fmt.Errorf("port %d/%s is already published by service %s%s",
					c.PublishedPort, protoName(c.Protocol), rival.Holder.Spec.Annotations.Name, rival.Where(c))
			}
		case kept[i] != nil:
			c.PublishedPort = kept[i].PublishedPort
		default:
			port := uint32(autoPortFirst)
			for ; port <= autoPortLast; port++ {
				k := portaddr.Number{Proto: c.Protocol, Published: port}
				if _, taken := used[k]; !taken && !wanted[k] {
					break
				}
			}
			if port > autoPortLast {
				return nil, fmt.Errorf("no port from %d to %d/%s is free", autoPortFirst, autoPortLast, protoName(c.Protocol))
			}
			c.PublishedPort = port
		}
		used.Add(s, c)
		out = append(out, c)
	}
	return out, nil
}

// keptPorts returns the automatic ports that a service already has, by their
// index in the spec.
func keptPorts(s *api.Service) map[int]*api.PortConfig {
	out := map[int]*api.PortConfig{}
	have := endpointPorts(s)
	var automatic []bool
	for _, h := range have {
		automatic = append(automatic, h.PublishedPort >= autoPortFirst && h.PublishedPort <= autoPortLast && !explicit(s, h))
	}
	for i, c := range specPorts(s) {
		if c.PublishedPort != 0 {
			continue
		}
		for j, h := range have {
			if automatic[j] && samePort(c, h) {
				automatic[j] = false
				out[i] = h
				break
			}
		}
	}
	return out
}

// explicit reports whether the spec requests the port by number.
func explicit(s *api.Service, h *api.PortConfig) bool {
	return slices.ContainsFunc(specPorts(s), func(c *api.PortConfig) bool { return c.PublishedPort == h.PublishedPort && c.Protocol == h.Protocol })
}

func samePort(a, b *api.PortConfig) bool {
	return a.Name == b.Name && a.Protocol == b.Protocol && a.TargetPort == b.TargetPort && a.PublishMode == b.PublishMode
}

// portsSettled reports whether a service's endpoint matches its spec.
func portsSettled(s *api.Service) bool {
	if s.Spec.Endpoint == nil || s.Endpoint == nil {
		return s.Spec.Endpoint == nil && s.Endpoint == nil
	}
	if s.Endpoint.Spec == nil || s.Endpoint.Spec.Mode != s.Spec.Endpoint.Mode {
		return false
	}
	spec, old, have := s.Spec.Endpoint.Ports, s.Endpoint.Spec.Ports, s.Endpoint.Ports
	if len(old) != len(spec) || len(have) != len(spec) {
		return false
	}
	for i, c := range spec {
		if *old[i] != *c || !samePort(c, have[i]) || have[i].PublishedPort == 0 ||
			c.PublishedPort != 0 && c.PublishedPort != have[i].PublishedPort {
			return false
		}
	}
	return true
}

// keepsEndpoint reports whether a new task runs an earlier version of its service, with ports that it
// has from its predecessor. Its program does not listen where the present spec says.
func keepsEndpoint(t *api.Task, s *api.Service) bool {
	e := t.Endpoint
	return e != nil && e.Spec != nil && len(e.Ports) == len(e.Spec.Ports) && !reflect.DeepEqual(e.Spec, s.Spec.Endpoint)
}

func specPorts(s *api.Service) []*api.PortConfig {
	if s.Spec.Endpoint == nil {
		return nil
	}
	return s.Spec.Endpoint.Ports
}

func endpointPorts(s *api.Service) []*api.PortConfig {
	if s.Endpoint == nil {
		return nil
	}
	return s.Endpoint.Ports
}

func protoName(p api.PortConfig_Protocol) string { return strings.ToLower(p.String()) }
