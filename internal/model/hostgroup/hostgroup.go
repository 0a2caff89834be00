// SPDX-License-Identifier: BSD-2-Clause

// Package hostgroup finds the services that must run on one node because they reach each other on localhost:
// those of a Compose project that are in the host's network, and have a single replica.
//
// Global services and those with several replicas ask for several nodes, so they belong to no group.
package hostgroup

import (
	"cmp"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
)

// Project returns the stack whose group a service belongs to, or "". Only a Compose project has members,
// but its jobs lack the mark of that, so they follow a group and are no Peers.
func Project(tx store.ReadTx, spec *api.ServiceSpec) string {
	stack := spec.Annotations.Labels[dockerlabel.Stack]
	if stack == "" || len(spec.Task.Networks) != 1 || !single(spec) {
		return ""
	}
	if n := store.GetNetwork(tx, spec.Task.Networks[0].Target); n == nil || !traits.IsHostNetwork(n) {
		return ""
	}
	return stack
}

func single(spec *api.ServiceSpec) bool {
	if job := spec.GetReplicatedJob(); job != nil {
		return job.TotalCompletions <= 1
	}
	return spec.GetReplicated() != nil && spec.GetReplicated().Replicas <= 1
}

// IsPeer reports whether another service is a member of the group of a service with a name and a Project.
func IsPeer(tx store.ReadTx, other *api.ServiceSpec, name, project string) bool {
	return other.Annotations.Name != name && facts.OfCompose(other.Annotations.Labels) && Project(tx, other) == project
}

// Peers returns the other members of a service's group. Those that cannot run everywhere come first, and
// then the oldest: each member follows the first of these that has a node.
func Peers(tx store.ReadTx, s *api.Service) (peers []*api.Service) {
	project := Project(tx, &s.Spec)
	if project == "" {
		return nil
	}
	var free []*api.Service
	for _, other := range slices.SortedFunc(storepeek.EachService(tx), records.OldestFirst) {
		switch {
		case !IsPeer(tx, &other.Spec, s.Spec.Annotations.Name, project):
		case Pinned(tx, other):
			peers = append(peers, other)
		default:
			free = append(free, other)
		}
	}
	return append(peers, free...)
}

// Pinned reports whether the constraints or the data of a service may keep it from following its peers.
func Pinned(tx store.ReadTx, s *api.Service) bool {
	return Constrained(&s.Spec) || traits.OfService(&s.Spec, storepeek.TasksOf(tx, s.ID)...).Pinned()
}

// Awaited returns the node for which a service waits, and the Pinned peer that is there, or nil. That node takes no
// tasks now. On another one, the service would lack its peer even after the node has returned.
// A service with constraints does not wait, and neither does one that ran apart from that peer.
func Awaited(tx store.ReadTx, s *api.Service, takesTasks func(*api.Node) bool) (*api.Node, *api.Service) {
	if Constrained(&s.Spec) {
		return nil, nil
	}
	for _, peer := range Peers(tx, s) {
		if isStopped(peer) || !Pinned(tx, peer) {
			continue
		}
		n, own := storepeek.Node(tx, lastNode(tx, peer)), lastNode(tx, s)
		if n != nil && !takesTasks(n) && (own == "" || own == n.ID) {
			return n, peer
		}
	}
	return nil, nil
}

// lastNode returns the ID of the node of a service's newest task that has one, or has data on one, or "".
func lastNode(tx store.ReadTx, s *api.Service) string {
	for _, t := range slices.Backward(slices.SortedFunc(storepeek.EachTaskOf(tx, s.ID), records.OldestFirst)) {
		if id := cmp.Or(t.NodeID, taskstate.Of(t).Volume.NodeID); id != "" {
			return id
		}
	}
	return ""
}

func isStopped(s *api.Service) bool {
	return s.Spec.GetReplicated() == nil || s.Spec.GetReplicated().Replicas == 0
}

// Constrained reports whether the user has chosen the nodes of a service.
func Constrained(spec *api.ServiceSpec) bool {
	return spec.Task.Placement != nil && len(facts.Constraints(spec.Task.Placement.Constraints)) > 0
}
