// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/traits"
)

// keepsHeld reports whether a task on a draining node gets no successor before the deadline. A backup tool may be copying
// its data. And a shutdown need not replace what does not run.
func (v View) keepsHeld(t *api.Task) bool {
	return condition.Held(t) && (v.shutsDown(t) || slices.ContainsFunc(traits.OfTask(t).Data, traits.Data.Writable))
}
