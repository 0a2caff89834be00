// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"iter"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/route"
)

// TakenRoute returns a route that the next spec of a service gains although another of some services has it, or nil.
// A new service is the zero value.
func TakenRoute(s *api.Service, next *api.ServiceSpec, services iter.Seq[*api.Service]) *route.Taken {
	return route.FindTaken(s.Spec.Annotations.Labels, next.Annotations.Labels, func(yield func(string, map[string]string) bool) {
		for other := range services {
			if other.ID != s.ID && !yield(other.Spec.Annotations.Name, other.Spec.Annotations.Labels) {
				return
			}
		}
	})
}
