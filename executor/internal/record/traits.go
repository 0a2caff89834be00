// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"cmp"
	"context"
	"path"

	"github.com/docker/docker/api/types/mount"

	"satld/executor/internal/mounts"
	"satld/internal/host/hostdir"
	"satld/internal/model/traits"
)

// Inspect describes the container's data, after a look at the sources of its bind mounts. Links in these are resolved.
func (r Record) Inspect(ctx context.Context) traits.Description {
	found := new(hostdir.Inspector).Inspect(ctx, mounts.WritableSources(r.Mounts))
	var all []mount.Mount
	var seen traits.Seen
	for _, m := range r.Mounts {
		info := found[path.Clean(m.Source)]
		source := cmp.Or(m.Name, info.Resolved, m.Source)
		all = append(all, mount.Mount{Type: m.Type, Source: source, Target: m.Destination, ReadOnly: !m.RW, VolumeOptions: m.Spec.VolumeOptions})
		if info.Kind == hostdir.File {
			seen.Files = append(seen.Files, path.Clean(source))
		}
	}
	return traits.Describe(traits.Spec{Mounts: traits.Mounts(all)}, seen)
}
