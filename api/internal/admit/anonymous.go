// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/replica"
	"satld/internal/traits"
)

// anonymousVolumeWarnings warns if a service of a stack has volumes without a name that it does not keep. Docker Compose passes these on
// to the next container, so a file may rely on them. ofImage are the image's volumes, if they are known.
func anonymousVolumeWarnings(spec *swarm.ServiceSpec, ofImage map[string]struct{}) []string {
	if spec.Labels[stackLabel] == "" || isJob(spec) {
		return nil
	}
	if replica.In(spec.Labels) != "" && traits.OfRequest(spec).Single {
		return nil
	}
	anonymous := make(map[string]bool)
	for target := range ofImage {
		anonymous[path.Join("/", target)] = true
	}
	for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		anonymous[path.Clean(m.Target)] = m.Type == mount.TypeVolume && m.Source == ""
	}
	maps.DeleteFunc(anonymous, func(_ string, is bool) bool { return !is })
	if len(anonymous) == 0 {
		return nil
	}
	targets := strings.Join(slices.Sorted(maps.Keys(anonymous)), ", ")
	return []string{fmt.Sprintf("service %s: each new task loses the files in %s: to keep them, mount a named volume there", spec.Name, targets)}
}
