// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/replica"
	"satld/internal/traits"
)

// NewDescription returns the description of an admitted spec in one line, or "" if an earlier deploy has shown the
// same. current is the service to update, nil at creation.
func (k *Checker) NewDescription(next *api.ServiceSpec, current *api.Service) string {
	if current == nil {
		return k.describe(next, nil)
	}
	var unnamed replica.Volumes // only tasks find these, so no deploy has shown them
	sameReplica := replica.In(next.Annotations.Labels) == replica.In(current.Spec.Annotations.Labels)
	if sameReplica && !sameTasks(next, &current.Spec) {
		unnamed = k.unnamedOf(current)
	}
	if text := k.describe(next, unnamed); text != k.describe(&current.Spec, nil) {
		return text
	}
	return ""
}

func (k *Checker) describe(spec *api.ServiceSpec, unnamed replica.Volumes) string {
	onHost := slices.ContainsFunc(spec.Task.Networks, func(at *api.NetworkAttachmentConfig) bool { return k.isHostNetwork(at.Target) })
	image, _ := imageConfig(spec.Task.GetContainer().Image, k.Images)
	seen := traits.Seen{Unnamed: unnamed, ImageVolumes: slices.Collect(maps.Keys(image.Volumes)), HostNetwork: onHost}
	return traits.Describe(traits.FromStore(spec), seen).String()
}

func (k *Checker) isHostNetwork(ref string) bool {
	n, err := k.Networks.Find(ref, "") // resolveNetworks reports an error
	return err == nil && n.IsHost()
}
