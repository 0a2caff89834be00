// SPDX-License-Identifier: BSD-2-Clause

// Package hostgroup finds the services that must run on one node because they reach each other on localhost:
// those of a Compose project that are in the host's network, and have a single replica.
//
// Global services and those with several replicas ask for several nodes, so they belong to no group.
package hostgroup

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/facts"
	"satld/internal/model/traits"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
)

// Project returns the stack whose group a service belongs to, or "". Only a Compose project has members,
// but its jobs lack the mark of that, so they follow a group and are no Peers.
func Project(tx store.ReadTx, spec *api.ServiceSpec) string {
	stack := spec.Annotations.Labels["com.docker.stack.namespace"]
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
		case Pinned(&other.Spec):
			peers = append(peers, other)
		default:
			free = append(free, other)
		}
	}
	return append(peers, free...)
}

// Pinned reports whether the constraints or the data of a service may keep it from following its peers.
func Pinned(spec *api.ServiceSpec) bool {
	return Constrained(spec) || len(traits.OfService(spec).Data) > 0
}

// Constrained reports whether the user has chosen the nodes of a service.
func Constrained(spec *api.ServiceSpec) bool {
	return spec.Task.Placement != nil && len(facts.Constraints(spec.Task.Placement.Constraints)) > 0
}
