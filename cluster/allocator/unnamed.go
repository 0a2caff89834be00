// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/swarmspec"
)

// withUnnamed returns a task with the unnamed volumes of its replica, which then count like named ones. A task that is
// already allocated gets only those that it has. It is a copy if they have changed.
func (p *volumePlacer) withUnnamed(t *api.Task) *api.Task {
	u, known := p.volumes.Unnamed[replica.Of(t)]
	if !known || t.Status.State != api.TaskStateNew && !u.MountedBy(t) {
		return t
	}
	if volumes := u.Volumes().String(); t.Annotations.Labels[replica.LabelVolumes] != volumes {
		return withLabel(t, replica.LabelVolumes, volumes)
	}
	return t
}

// lacksUnnamed reports whether another task of its replica has claimed a volume since a task was allocated. An older
// task that runs is left to its update.
func (p *volumePlacer) lacksUnnamed(t *api.Task) bool {
	u, known := p.volumes.Unnamed[replica.Of(t)]
	if !known || u.MountedBy(t) {
		return false
	}
	return t.Status.State < api.TaskStateRunning || swarmspec.Time(t.Meta.CreatedAt).After(u.Since)
}

// keptUnnamed returns the unnamed volumes of all services, also of stopped ones, as keys.
func keptUnnamed(v allocView) map[string]string {
	services := make(map[replica.ID]bool)
	for _, s := range v.services {
		for _, spec := range swarmspec.Serving(s) {
			services[replica.OfService(s.ID, spec.Annotations.Labels)] = true
		}
	}
	kept := make(map[string]string)
	for id, u := range v.volumes.Unnamed {
		if !services[id.First()] {
			continue
		}
		for _, c := range u.Chosen {
			kept[c.Name] = ""
		}
	}
	return kept
}

// servicesWithUnnamed returns the IDs of the services in which a replica keeps an unnamed volume.
func (v *allocView) servicesWithUnnamed() map[replica.ID]bool {
	services := make(map[replica.ID]bool)
	for id := range v.volumes.Unnamed {
		services[id.First()] = true
	}
	return services
}
