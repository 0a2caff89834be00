// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// needs returns the names of the services that a service requires or starts after.
func needs(tx store.ReadTx, s *api.Service) []string {
	labels := s.Spec.Annotations.Labels
	names := depends.After(labels)
	if c := s.Spec.Task.GetContainer(); c != nil {
		names = append(names, swarmspec.Required(labels, c.Labels)...)
	}
	for i, name := range names {
		names[i], _ = fullName(tx, labels, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// fullName returns the name of the service that the labels of another mean, and whether it exists.
func fullName(tx store.ReadTx, labels map[string]string, name string) (string, bool) {
	name = swarmspec.InStack(labels[dockerlabel.Stack], name, func(n string) bool { return storepeek.ServiceNamed(tx, n) != nil })
	if s := storepeek.ServiceNamed(tx, name); s != nil {
		return s.Spec.Annotations.Name, true // a label may spell it in another case
	}
	return name, false
}
