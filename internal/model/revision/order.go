// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"fmt"
	"strings"

	"github.com/moby/swarmkit/v2/api"
)

// KeepOrder gives each list of a new spec the order that it has in a service, where that order means nothing. Docker's CLI
// sorts mounts and ulimits in every update, and sorts or shuffles other lists when a flag names them. Sorting the lists
// here instead would replace the tasks of specs that were stored unsorted.
//
// The order of networks, name servers, search domains, hosts, placement preferences and arguments has a meaning.
func KeepOrder(spec *api.ServiceSpec, s *api.Service) {
	if s.PreviousSpec != nil {
		orderLike(spec, s.PreviousSpec) // its tasks still run if the last update has failed
	}
	orderLike(spec, &s.Spec)
}

func orderLike(spec, old *api.ServiceSpec) {
	if c, was := spec.Task.GetContainer(), old.Task.GetContainer(); c != nil && was != nil {
		orderContainer(c, was)
	}
	if p, was := spec.Task.Placement, old.Task.Placement; p != nil && was != nil {
		keepSet(p.Constraints, was.Constraints)
		keepMessages(p.Platforms, was.Platforms)
	}
	keepMessages(genericResources(spec), genericResources(old))
	for _, n := range spec.Task.Networks {
		for _, was := range old.Task.Networks {
			if n.Target == was.Target {
				keepSet(n.Aliases, was.Aliases)
			}
		}
	}
	if e, was := spec.Endpoint, old.Endpoint; e != nil && was != nil {
		orderPorts(e.Ports, was.Ports)
	}
}

func orderContainer(c, old *api.ContainerSpec) {
	keep(c.Mounts, old.Mounts, func(m api.Mount) string { return m.Target }) // nodes mount parents first
	keepMessages(c.Secrets, old.Secrets)
	keepMessages(c.Configs, old.Configs)
	keepSet(c.Groups, old.Groups)
	keepSet(c.CapabilityAdd, old.CapabilityAdd)
	keepSet(c.CapabilityDrop, old.CapabilityDrop)
	keep(c.Env, old.Env, nameBefore("="))
	keep(c.Ulimits, old.Ulimits, func(u *api.ContainerSpec_Ulimit) string { return u.Name })
	if c.DNSConfig != nil && old.DNSConfig != nil {
		keep(c.DNSConfig.Options, old.DNSConfig.Options, nameBefore(":"))
	}
}

// orderPorts keeps a new order if it begins with another target, because that is the default port of probes.
func orderPorts(ports, old []*api.PortConfig) {
	if len(ports) > 0 && len(old) > 0 && ports[0].TargetPort == old[0].TargetPort {
		keepMessages(ports, old)
	}
}

func genericResources(spec *api.ServiceSpec) []*api.GenericResource {
	if r := spec.Task.Resources; r != nil && r.Reservations != nil {
		return r.Reservations.Generic
	}
	return nil
}

// keep gives a list the order of old if both have the same names. Entries that share a name keep their order among
// themselves, because the last one wins.
func keep[T any](list, old []T, nameOf func(T) string) {
	if len(list) != len(old) {
		return
	}
	byName := make(map[string][]T)
	for _, entry := range list {
		name := nameOf(entry)
		byName[name] = append(byName[name], entry)
	}
	var ordered []T
	for _, entry := range old {
		name := nameOf(entry)
		if len(byName[name]) == 0 {
			return
		}
		ordered = append(ordered, byName[name][0])
		byName[name] = byName[name][1:]
	}
	copy(list, ordered)
}

func keepSet(list, old []string) { keep(list, old, func(s string) string { return s }) }

func keepMessages[T fmt.Stringer](list, old []T) { keep(list, old, T.String) }

func nameBefore(separator string) func(string) string {
	return func(s string) string {
		name, _, _ := strings.Cut(s, separator)
		return name
	}
}
