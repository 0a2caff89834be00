// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"net/url"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
)

// prefixExternal begins an item of Label. The source of a mount follows, escaped because a template can have a comma.
const prefixExternal = "external-"

// Sources is a set of the sources of volume mounts. It holds its items of Label, so that a Record stays comparable.
type Sources string

func externalItem(source string) string { return prefixExternal + url.QueryEscape(source) }

// requestExternal returns Record.External. It leaves out the volumes that the spec no longer mounts.
func requestExternal(spec *swarm.ServiceSpec) Sources {
	c := spec.TaskTemplate.ContainerSpec
	if c == nil {
		return ""
	}
	var items []string
	for _, m := range c.Mounts {
		if item := externalItem(m.Source); m.Type == mount.TypeVolume && lists(spec.Labels[Label], item) {
			items = append(items, item)
		}
	}
	slices.Sort(items)
	return Sources(strings.Join(slices.Compact(items), ","))
}

// MarkExternal adds the source of a volume mount to Record.External.
func MarkExternal(spec *swarm.ServiceSpec, source string) { addItem(spec, externalItem(source)) }

// IsExternal reports whether a mount in a task's spec has a volume in Record.External.
func IsExternal(t *api.Task, m api.Mount) bool {
	return m.Type == api.MountTypeVolume && lists(t.ServiceAnnotations.Labels[Label], externalItem(m.Source))
}

// ExternalMounts returns those mounts of a task. Their sources can be templates.
func ExternalMounts(t *api.Task) (mounts []api.Mount) {
	c := t.Spec.GetContainer()
	if c == nil {
		return nil
	}
	for _, m := range c.Mounts {
		if IsExternal(t, m) {
			mounts = append(mounts, m)
		}
	}
	return mounts
}
