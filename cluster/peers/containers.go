// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"maps"
	"slices"

	"satld/internal/model/condition"
	"satld/traffic"
)

// Container is a running container without a task, as its node reports it: only its names.
// Its addresses are in the store.
type Container struct {
	Name    string
	App     string              `json:",omitempty"`
	Serving bool                // its aliases resolve
	Aliases map[string][]string // by the ID of each overlay network that it is in
}

// containersOf returns the containers without a task that run in overlay networks, by ID.
func containersOf(backends []traffic.Backend, overlay func(networkID string) bool) map[string]Container {
	containers := make(map[string]Container)
	for _, b := range backends {
		gets := b.Standing().Traffic
		if b.TaskID != "" || gets == condition.NoProcess || overlay == nil {
			continue
		}
		c := Container{Name: b.Name, App: b.App, Serving: gets == condition.Serves, Aliases: make(map[string][]string)}
		for _, e := range b.Endpoints {
			if !e.Nameless && overlay(e.NetworkID) {
				c.Aliases[e.NetworkID] = e.Aliases
			}
		}
		if len(c.Aliases) > 0 {
			containers[b.ContainerID] = c
		}
	}
	return containers
}

// Attached returns the backends of the reported containers. stored has the endpoints that the store
// has given to that node's containers, by their IDs: a node can name no other address. The result is
// nil only for the zero Report.
func (r Report) Attached(stored map[string][]traffic.Endpoint) []traffic.Backend {
	if r.Boot == "" {
		return nil
	}
	backends := []traffic.Backend{}
	for _, id := range slices.Sorted(maps.Keys(r.Containers)) {
		c := r.Containers[id]
		standing := condition.Standing{Traffic: condition.Starting} // or withdrawn
		if c.Serving {
			standing.Traffic = condition.Serves
		}
		b := traffic.Backend{ContainerID: id, Name: c.Name, App: c.App}.With(standing)
		for _, e := range stored[id] {
			if aliases, in := c.Aliases[e.NetworkID]; in {
				e.Aliases = aliases
				b.Endpoints = append(b.Endpoints, e)
			}
		}
		if len(b.Endpoints) > 0 {
			backends = append(backends, b)
		}
	}
	return backends
}

// keepContainers gives the nodes in a change the containers that they have in an earlier directory, if
// the change knows nothing about them. Its manager may have just started.
func keepContainers(change, earlier Items) {
	for k, v := range change {
		if before := earlier[k].Node; before != nil && v.Node != nil && v.Node.Containers == nil {
			kept := *v.Node
			kept.Containers = before.Containers
			change[k] = Value{Node: &kept}
		}
	}
}
