// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"cmp"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/internal/model/traits"
)

// A replica.ID belongs to the service's data, and to none of its revisions. The spec only holds it for the tasks.

// ReplicaAfter returns the ID that a service has after an update. The next spec may come from a client that drops
// the label, or has read it long ago. So only a renewal, which brings another ID and forces new tasks, ends the old one.
func ReplicaAfter(old, next *api.ServiceSpec) replica.ID {
	before, wanted := replica.In(old.Annotations.Labels), replica.In(next.Annotations.Labels)
	renews := wanted != "" && wanted != before && next.Task.ForceUpdate > old.Task.ForceUpdate
	if before != "" && !renews {
		return before
	}
	if !traits.OfService(next).KeepsReplica() {
		return ""
	}
	return wanted
}

// Renewed reports whether two specs of a service have different IDs. Getting the first one is no renewal.
func Renewed(a, b *api.ServiceSpec) bool {
	x, y := replica.In(a.Annotations.Labels), replica.In(b.Annotations.Labels)
	return cmp.Or(x, y) != cmp.Or(y, x)
}
