// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"path"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/hostdir"
	"satld/swarmspec"
	"satld/volume"
)

// checkBindPlacement checks the label that lets tasks leave their directories.
func checkBindPlacement(value string) string {
	if value == volume.PlaceAnywhere {
		return ""
	}
	return fmt.Sprintf("must be %s, not %q", volume.PlaceAnywhere, value)
}

// dataOf names the first mount in which a service seems to keep data, or returns "". It is only for warnings:
// no node has looked at the sources yet, so a target with an extension counts as a file.
func dataOf(spec *swarm.ServiceSpec) string {
	if name := volumeOf(spec); name != "" {
		return "volume " + name
	}
	if swarmspec.LeavesDirectories(spec.Labels) {
		return ""
	}
	for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		writable := m.Type == mount.TypeBind && !m.ReadOnly
		if writable && !hostdir.System(m.Source) && path.Ext(m.Target) == "" {
			return "the writable bind mount " + m.Source
		}
	}
	return ""
}
