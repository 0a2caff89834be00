// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/traits"
)

// Release 0.5.0 exports these names. New code reads a traits.Description.

// HasData reports whether a task has data on its node: in a volume, or in a directory that it or another
// service writes to.
func HasData(t *api.Task) bool {
	return t.Annotations.Labels[LabelDirectory] != "" || traits.OfTask(t).Pinned()
}

// HasNamedVolume reports whether a task mounts a volume that outlives it.
func HasNamedVolume(t *api.Task) bool {
	return slices.ContainsFunc(traits.OfTask(t).Data, traits.Data.IsVolume)
}

// SharesVolume reports whether a task has named volumes, and its successor can mount them on another node.
func SharesVolume(t *api.Task) bool { return HasNamedVolume(t) && !HasData(t) }

// VolumeMounts returns the mounts of a task that need data on its node: named volumes, unless they
// are stored elsewhere or the user allows any node.
func VolumeMounts(spec *api.TaskSpec) []api.Mount {
	return traits.Describe(traits.FromTemplate(spec), traits.Seen{}).Volumes()
}
