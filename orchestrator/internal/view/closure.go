// SPDX-License-Identifier: BSD-2-Clause

package view

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/depends"
)

// Dependencies returns the views of all that a service depends on, also by way of others. It leaves out those
// that depend on the service in turn, because the members of a cycle would wait for each other without end.
func Dependencies(v View) (all []View) {
	if v.Tx == nil {
		return nil
	}
	isOwn := func(s *api.Service) bool { return s.ID == v.Service.ID }
	for _, other := range v.reachable(v.Service) {
		if slices.ContainsFunc(v.reachable(other), isOwn) {
			continue
		}
		dependency := Of(v.Tx, other.ID, "")
		dependency.Stepped, dependency.Elected = v.Stepped, v.Elected
		all = append(all, dependency)
	}
	return all
}

// reachable returns the services that one depends on, also by way of others.
func (v View) reachable(from *api.Service) (all []*api.Service) {
	seen := map[string]bool{}
	var visit func(*api.Service)
	visit = func(s *api.Service) {
		for _, name := range depends.Names(s.Spec.Annotations.Labels) {
			if other := Named(View{Service: s, Tx: v.Tx}, name); other != nil && !seen[other.ID] {
				seen[other.ID], all = true, append(all, other)
				visit(other)
			}
		}
	}
	visit(from)
	return all
}
