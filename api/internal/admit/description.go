// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/replica"
	"satld/internal/model/revision"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
)

// NewDescription returns the description of an admitted spec in one line, or "" if an earlier deploy has shown the
// same. current is the service to update, nil at creation.
func (k *Checker) NewDescription(next *api.ServiceSpec, current *api.Service) string {
	if current == nil {
		return k.describe(next, traits.Seen{})
	}
	next = next.Copy()
	next.Annotations.Labels = revision.ReplicaAfter(&current.Spec, next).Put(next.Annotations.Labels)
	var seen traits.Seen // only tasks find this, so no deploy has shown it
	sameReplica := replica.In(next.Annotations.Labels) == replica.In(current.Spec.Annotations.Labels)
	if sameReplica && !sameTasks(next, &current.Spec) {
		seen.Unnamed = k.unnamedOf(current)
	}
	if !sameTasks(next, &current.Spec) {
		k.Cluster.Store().View(func(tx store.ReadTx) {
			seen.NoListener = condition.NoListener(traits.Current(storepeek.TasksOf(tx, current.ID))...)
		})
	}
	if text := k.describe(next, seen); text != k.describe(&current.Spec, traits.Seen{}) {
		return text
	}
	return ""
}

func (k *Checker) describe(spec *api.ServiceSpec, seen traits.Seen) string {
	return k.traitsOf(spec, seen).String()
}

func (k *Checker) traitsOf(spec *api.ServiceSpec, seen traits.Seen) traits.Description {
	onHost := slices.ContainsFunc(spec.Task.Networks, func(at *api.NetworkAttachmentConfig) bool { return k.isHostNetwork(at.Target) })
	image, _ := imageConfig(spec.Task.GetContainer().Image, k.Images)
	seen.ImageVolumes, seen.HostNetwork = slices.Collect(maps.Keys(image.Volumes)), onHost
	return traits.Describe(traits.FromStore(spec), seen)
}

func (k *Checker) isHostNetwork(ref string) bool {
	n, err := k.Networks.Find(ref, "") // resolveNetworks reports an error
	return err == nil && n.IsHost()
}
