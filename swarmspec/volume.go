// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/volume"
)

// VolumeMounts returns the mounts of a task that need data on its node: named volumes, unless they
// are stored elsewhere or the user allows any node.
func VolumeMounts(spec *api.TaskSpec) (out []api.Mount) {
	c := spec.GetContainer()
	if c == nil {
		return nil
	}
	for _, m := range c.Mounts {
		if m.Type != api.MountTypeVolume || m.Source == "" {
			continue
		}
		var labels, options map[string]string
		if o := m.VolumeOptions; o != nil {
			labels = o.Labels
			if o.DriverConfig != nil {
				options = o.DriverConfig.Options
			}
		}
		if volume.HoldsTasks(labels, options) {
			out = append(out, m)
		}
	}
	return out
}

// HasNamedVolume reports whether a task mounts a volume that outlives it.
func HasNamedVolume(t *api.Task) bool {
	c := t.Spec.GetContainer()
	return c != nil && slices.ContainsFunc(c.Mounts, func(m api.Mount) bool { return m.Type == api.MountTypeVolume && m.Source != "" })
}

// SharesVolume reports whether a task has named volumes, and its successor can mount them on another node.
func SharesVolume(t *api.Task) bool { return HasNamedVolume(t) && !HasData(t) }
