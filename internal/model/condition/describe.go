// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/traits"
)

// Describe is traits.OfService with what the conditions of the tasks add to the order of updates. Package traits
// cannot read these, because the client uses it too.
func Describe(s *api.ServiceSpec, tasks ...*api.Task) traits.Description {
	spec, seen := traits.FromStore(s), traits.SeenBy(tasks...)
	seen.NoListener = !spec.Several && NoListener(tasks...)
	return traits.Describe(spec, seen)
}

// NoListener reports whether a task is known to listen on no port, and no other running one may have clients.
func NoListener(tasks ...*api.Task) (known bool) {
	for _, t := range tasks {
		if Of(t).NoListener {
			known = true
		} else if t.Status.State == api.TaskStateRunning {
			return false
		}
	}
	return known
}
