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

	"satld/cluster/objects"
	"satld/internal/fault"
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

// checkReplicaID refuses a copy of another service's replica.ID, with which both would write to the same volumes.
func (k *Checker) checkReplicaID(spec *swarm.ServiceSpec) error {
	id := replica.In(spec.Labels)
	if id == "" {
		return nil
	}
	for _, s := range objects.Services(k.Cluster) {
		if other := s.Spec.Annotations; other.Name != spec.Name && replica.In(other.Labels) == id {
			return fault.Conflict("label %s=%s belongs to service %s and its unnamed volumes: leave it out", replica.Label, id, other.Name)
		}
	}
	return nil
}
