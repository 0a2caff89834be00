// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"cmp"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/replica"
	"satld/internal/model/traits"
)

// A replica.ID belongs to the service's data, and to none of its revisions. The spec only holds it for the tasks.

// ReplicaAfter returns the ID that a service has after an update. The next spec may come from a client that drops
// the label, or has read it long ago. So only a renewal, which brings another ID and forces new tasks, ends the old one.
// It returns "" if the spec is to have none. tx may be nil.
func ReplicaAfter(tx store.ReadTx, old *api.Service, next *api.ServiceSpec) replica.ID {
	before, wanted := replica.In(old.Spec.Annotations.Labels), replica.In(next.Annotations.Labels)
	if derived := replica.Derived(old.ID); before == "" && wanted != "" && tx != nil && store.GetResource(tx, derived.Record()) != nil {
		before = derived // a stack with data becomes a Compose project
	}
	renews := wanted != "" && wanted != before && next.Task.ForceUpdate > old.Spec.Task.ForceUpdate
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
