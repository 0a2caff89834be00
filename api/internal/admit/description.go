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

// newDescription returns the description of the service in one line, or "" if an earlier deploy has shown the same.
func (c *Change) newDescription() string {
	if c.Current == nil {
		return c.describe(c.Next, traits.Seen{})
	}
	next := c.identified()
	var seen traits.Seen // only tasks find this, so no deploy has shown it
	if !sameTasks(next, &c.Current.Spec) {
		seen = c.seenBefore()
	}
	if text := c.describe(next, seen); text != c.describe(&c.Current.Spec, traits.Seen{}) {
		return text
	}
	return ""
}

// seenBefore returns what the tasks of a service have found that also holds after its update.
func (c *Change) seenBefore() (seen traits.Seen) {
	if ofReplicas := c.unnamedOfEach(); len(ofReplicas) > 0 && !renews(c.Current, c.identified()) {
		seen.Unnamed = ofReplicas[0]
	}
	c.k.Cluster.Store().View(func(tx store.ReadTx) {
		seen.NoListener = condition.NoListener(traits.Current(storepeek.TasksOf(tx, c.Current.ID))...)
	})
	return seen
}

// traitsAfter describes a service after its update, with what its tasks have found.
func (c *Change) traitsAfter() traits.Description {
	return traits.Describe(traits.FromStore(c.identified()), c.seenBefore())
}

func (c *Change) describe(spec *api.ServiceSpec, seen traits.Seen) string {
	return c.traitsOf(spec, c.withImageVolumes(spec, seen)).String()
}

func (c *Change) withImageVolumes(spec *api.ServiceSpec, seen traits.Seen) traits.Seen {
	image, _ := imageConfig(spec.Task.GetContainer().Image, c.k.Images)
	seen.ImageVolumes = slices.Collect(maps.Keys(image.Volumes))
	return seen
}

func (c *Change) traitsOf(spec *api.ServiceSpec, seen traits.Seen) traits.Description {
	seen.HostNetwork = slices.ContainsFunc(spec.Task.Networks, func(at *api.NetworkAttachmentConfig) bool { return c.k.isHostNetwork(at.Target) })
	d := traits.DescribeStarted(traits.FromStore(spec), seen)
	if d.NeedsDependent() && !c.request.hasDependent(spec.Annotations.Name) {
		return d.WithoutDependent()
	}
	return d
}

// hasDependent reports whether a stored service, or one that is about to be stored, depends on the one with a name.
func (r *Request) hasDependent(name string) (has bool) {
	r.k.Cluster.Store().View(func(tx store.ReadTx) { has = swarmspec.HasDependent(tx, name) })
	return has || slices.ContainsFunc(r.stack.Services, func(other swarm.ServiceSpec) bool {
		c := other.TaskTemplate.ContainerSpec
		return c != nil && swarmspec.DependsOn(other.Labels, c.Labels, name)
	})
}

func (k *Checker) isHostNetwork(ref string) bool {
	n, err := k.Networks.Find(ref, "") // resolveNetworks reports an error
	return err == nil && n.IsHost()
}
