// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
)

// Describe is condition.Describe with what the other services in the store add to the order of updates. tx may be nil.
func Describe(tx store.ReadTx, s *api.ServiceSpec, tasks ...*api.Task) traits.Description {
	d := condition.Describe(s, tasks...)
	if tx != nil && d.NeedsDependent() && !HasDependent(tx, s.Annotations.Name) {
		return d.WithoutDependent()
	}
	return d
}

// HasDependent reports whether a stored service depends on the one with a name.
func HasDependent(tx store.ReadTx, name string) bool {
	for other := range storepeek.EachService(tx) {
		if c := other.Spec.Task.GetContainer(); c != nil && DependsOn(other.Spec.Annotations.Labels, c.Labels, name) {
			return true
		}
	}
	return false
}

// DependsOn reports whether a service with these labels starts after the one with a name, or requires it.
func DependsOn(service, container map[string]string, name string) bool {
	exists := func(full string) bool { return full == name }
	isIt := func(short string) bool { return InStack(service[dockerlabel.Stack], short, exists) == name }
	return slices.ContainsFunc(depends.Names(service), isIt) || slices.ContainsFunc(Required(service, container), isIt)
}
