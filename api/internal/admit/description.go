// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"maps"
	"slices"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// NewDescription returns the description of an admitted spec in one line, or "" if an earlier deploy has shown the
// same. current is the service to update, nil at creation.
func (k *Checker) NewDescription(next *api.ServiceSpec, current *api.Service) string {
	if current == nil {
		return k.describe(next, traits.Seen{})
	}
	next = k.identified(next, current)
	var seen traits.Seen // only tasks find this, so no deploy has shown it
	if !sameTasks(next, &current.Spec) {
		seen = k.seenBefore(next, current)
	}
	if text := k.describe(next, seen); text != k.describe(&current.Spec, traits.Seen{}) {
		return text
	}
	return ""
}

// seenBefore returns what the tasks of a service have found that also holds for an identified spec.
func (k *Checker) seenBefore(next *api.ServiceSpec, current *api.Service) (seen traits.Seen) {
	if !renews(current, next) {
		seen.Unnamed = k.unnamedOf(current)
	}
	k.Cluster.Store().View(func(tx store.ReadTx) {
		seen.NoListener = condition.NoListener(traits.Current(storepeek.TasksOf(tx, current.ID))...)
	})
	return seen
}

// traitsAfter describes a service with an identified spec, and with what its tasks have found.
func (k *Checker) traitsAfter(next *api.ServiceSpec, current *api.Service) traits.Description {
	return traits.Describe(traits.FromStore(next), k.seenBefore(next, current))
}

func (k *Checker) describe(spec *api.ServiceSpec, seen traits.Seen) string {
	return k.traitsOf(spec, k.withImageVolumes(spec, seen)).String()
}

func (k *Checker) withImageVolumes(spec *api.ServiceSpec, seen traits.Seen) traits.Seen {
	image, _ := imageConfig(spec.Task.GetContainer().Image, k.Images)
	seen.ImageVolumes = slices.Collect(maps.Keys(image.Volumes))
	return seen
}

func (k *Checker) traitsOf(spec *api.ServiceSpec, seen traits.Seen) traits.Description {
	seen.HostNetwork = slices.ContainsFunc(spec.Task.Networks, func(at *api.NetworkAttachmentConfig) bool { return k.isHostNetwork(at.Target) })
	d := traits.DescribeStarted(traits.FromStore(spec), seen)
	if d.NeedsDependent() && !k.hasDependent(spec.Annotations.Name) {
		return d.WithoutDependent()
	}
	return d
}

// hasDependent reports whether a stored service, or one that is about to be stored, depends on the one with a name.
func (k *Checker) hasDependent(name string) (has bool) {
	k.Cluster.Store().View(func(tx store.ReadTx) { has = swarmspec.HasDependent(tx, name) })
	return has || slices.ContainsFunc(k.planned, func(other swarm.ServiceSpec) bool {
		c := other.TaskTemplate.ContainerSpec
		return c != nil && swarmspec.DependsOn(other.Labels, c.Labels, name)
	})
}

func (k *Checker) isHostNetwork(ref string) bool {
	n, err := k.Networks.Find(ref, "") // resolveNetworks reports an error
	return err == nil && n.IsHost()
}
