// SPDX-License-Identifier: BSD-2-Clause

package routing

import (
	"fmt"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/reason"
	"satld/internal/model/route"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/network"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// scope says which nodes have rules for some services.
type scope struct {
	nodes    map[string]*api.Node      // those that are up, by ID
	services map[string][]*api.Service // by the ID of such a node
	old      []*api.Task               // were told to stop, and have not ended
	routes   []route.Route             // of all the services
}

// readScope returns the scope of the services with the given IDs. A service has rules on the nodes of its tasks, on those
// of the other tasks in its networks, and with a route or a port in the routing mesh on all.
func readScope(from *store.MemoryStore, ids []string) scope {
	s := scope{nodes: map[string]*api.Node{}, services: map[string][]*api.Service{}}
	from.View(func(tx store.ReadTx) {
		for _, n := range storepeek.Nodes(tx) {
			if n.Status.State != api.NodeStatus_DOWN && !swarmspec.ShutsDown(n) {
				s.nodes[n.ID] = n
			}
		}
		for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
			if svc := storepeek.Service(tx, id); svc != nil && !objects.InNetwork(svc, network.HostID) {
				s.add(tx, svc)
			}
		}
	})
	return s
}

func (s *scope) add(tx store.ReadTx, svc *api.Service) {
	hosts := map[string]bool{}
	for t := range storepeek.EachTaskOf(tx, svc.ID) {
		if !hasProcess(t) || s.nodes[t.NodeID] == nil {
			continue
		}
		hosts[t.NodeID] = true
		if t.DesiredState > api.TaskStateCompleted {
			s.old = append(s.old, t)
		}
	}
	routes := route.Of(svc.Spec.Annotations.Labels)
	s.routes = append(s.routes, routes...)
	everywhere := len(routes) > 0 || swarmspec.Publishes(svc.Endpoint, api.PublishModeIngress)
	mayHaveClientsElsewhere := len(hosts) > 0 && len(hosts) < len(s.nodes)
	if mayHaveClientsElsewhere && !everywhere {
		addNeighbours(tx, svc, hosts)
	}
	for id := range s.nodes {
		if everywhere || hosts[id] {
			s.services[id] = append(s.services[id], svc)
		}
	}
}

// addNeighbours adds the nodes whose tasks share a network with a service.
func addNeighbours(tx store.ReadTx, svc *api.Service, hosts map[string]bool) {
	shared := func(n *api.NetworkAttachmentConfig) bool {
		return n.Target != network.DefaultID && objects.InNetwork(svc, n.Target)
	}
	for other := range storepeek.EachService(tx) {
		if !slices.ContainsFunc(other.Spec.Task.Networks, shared) {
			continue
		}
		for t := range storepeek.EachTaskOf(tx, other.ID) {
			if hasProcess(t) {
				hosts[t.NodeID] = true
			}
		}
	}
}

func hasProcess(t *api.Task) bool {
	return t.Status.State == api.TaskStateStarting || t.Status.State == api.TaskStateRunning
}

// stopping returns the IDs of the old tasks.
func (s scope) stopping() (ids []string) {
	for _, t := range s.old {
		ids = append(ids, t.ID)
	}
	return ids
}

// obstacles returns what a node's report means for its services.
func (s scope) obstacles(nodeID string, r report) []satl.Obstacle {
	node, concerned := objects.HostName(s.nodes[nodeID]), s.services[nodeID]
	one := func(kind satl.ObstacleKind, services []*api.Service, format string, args ...any) []satl.Obstacle {
		return []satl.Obstacle{s.obstacle(nodeID, kind, services, fmt.Sprintf(format, args...))}
	}
	blocked := r.blocks(concerned)
	outdated := slices.DeleteFunc(slices.Clone(concerned), func(svc *api.Service) bool {
		return !slices.ContainsFunc(s.old, func(t *api.Task) bool { return t.ServiceID == svc.ID && slices.Contains(r.Serving, t.ID) })
	})
	routed := slices.DeleteFunc(slices.Clone(concerned), func(svc *api.Service) bool { return !route.In(svc.Spec.Annotations.Labels) })
	switch {
	case r.Lasting:
		return one(satl.FilterFails, concerned, "node %s cannot write its packet filter, and keeps trying: %s", node, r.Failure)
	case r.Failure != "":
		return one(satl.FilterBehind, concerned, "node %s has failed to write its packet filter, and tries again: %s", node, r.Failure)
	case r.Behind:
		return one(satl.FilterBehind, concerned, "node %s is still writing its packet filter", node)
	case !reason.FilterWorks(r.Problem):
		return one(satl.FilterFails, concerned, "on node %s, %s", node, r.Problem)
	case len(blocked) > 0:
		return one(satl.FilterFails, blocked, "on node %s, %s", node, r.Problem)
	case r.GatewayFailure != "":
		return one(satl.FilterFails, routed, "the gateway of node %s does not serve the routes: %s; free the port, or move the gateway in satld.toml", node, r.GatewayFailure)
	case r.GatewayBehind:
		return one(satl.FilterBehind, routed, "the gateway of node %s does not have the routes yet", node)
	case len(outdated) > 0:
		return one(satl.OldTaskServes, outdated, "node %s still sends connections to a task that is to stop", node)
	}
	return nil
}

func (s scope) obstacle(nodeID string, kind satl.ObstacleKind, services []*api.Service, cause string) satl.Obstacle {
	o := satl.Obstacle{Kind: kind, Node: fault.Line(objects.HostName(s.nodes[nodeID])), Cause: fault.Line(cause)}
	for _, svc := range services {
		o.Services = append(o.Services, svc.Spec.Annotations.Name)
	}
	slices.Sort(o.Services)
	return o
}

// blocks returns those of the services that have a blocked port.
func (r report) blocks(services []*api.Service) (blocked []*api.Service) {
	if len(r.Blocked) == 0 {
		return nil
	}
	closed := make(map[redirect.Key]bool, len(r.Blocked))
	for _, k := range r.Blocked {
		closed[k] = true
	}
	isClosed := func(p *api.PortConfig) bool {
		return slices.ContainsFunc(swarmspec.Ports(p), func(port redirect.Port) bool { return closed[port.Key()] })
	}
	for _, svc := range services {
		if svc.Endpoint != nil && slices.ContainsFunc(svc.Endpoint.Ports, isClosed) {
			blocked = append(blocked, svc)
		}
	}
	return blocked
}
