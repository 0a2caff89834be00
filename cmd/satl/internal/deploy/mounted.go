// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/mount"

	"satld/internal/model/volumeapi"
)

// MountedVolumes returns the volumes of a file for RemoveVolumes. Docker Compose deletes only those that
// a service of the active profiles mounts, so the others count as external. No template can then claim them.
func MountedVolumes(stack string, file *composetypes.Config) map[string]composetypes.VolumeConfig {
	volumes := map[string]composetypes.VolumeConfig{}
	for _, s := range file.Services {
		for _, m := range s.Volumes {
			if v, declared := file.Volumes[m.Source]; declared && m.Type == string(mount.TypeVolume) {
				name := volumeName(stack, m.Source, v)
				v.Name = volumeapi.ForService(name, serviceName(stack, s.Name))
				volumes[v.Name] = v
			}
		}
	}
	for key, v := range file.Volumes {
		v.Name = volumeName(stack, key, v)
		_, mounted := volumes[v.Name]
		unused := !mounted && !volumeapi.PerService(v.Name)
		if unused || v.External.External {
			v.External.External = true
			volumes[v.Name] = v
		}
	}
	return volumes
}
