// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"maps"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/route"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/snapshot"
	"satld/swarmspec"
)

// keepRoutesIfTaken gives the spec of a rollback the present routes, if another service has got one of its own since.
func keepRoutesIfTaken(s *snapshot.Snapshot, next *api.ServiceSpec) {
	if s.Tx == nil || swarmspec.TakenRoute(s.Service, next, storepeek.EachService(s.Tx)) == nil {
		return
	}
	labels := maps.Clone(next.Annotations.Labels)
	delete(labels, route.Label)
	if routes := s.Service.Spec.Annotations.Labels[route.Label]; routes != "" {
		labels[route.Label] = routes
	}
	next.Annotations.Labels = labels
}
