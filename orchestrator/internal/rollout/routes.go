// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"maps"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/route"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/snapshot"
)

// keepRoutesIfTaken gives the spec of a rollback the present routes, if another service has got one of its own since.
func keepRoutesIfTaken(s *snapshot.Snapshot, next *api.ServiceSpec) {
	present := s.Service.Spec.Annotations.Labels
	others := func(yield func(string, map[string]string) bool) {
		for other := range storepeek.EachService(s.Tx) {
			if other.ID != s.Service.ID && !yield(other.Spec.Annotations.Name, other.Spec.Annotations.Labels) {
				return
			}
		}
	}
	if s.Tx == nil || route.FindTaken(present, next.Annotations.Labels, others) == nil {
		return
	}
	labels := maps.Clone(next.Annotations.Labels)
	delete(labels, route.Label)
	if routes := present[route.Label]; routes != "" {
		labels[route.Label] = routes
	}
	next.Annotations.Labels = labels
}
