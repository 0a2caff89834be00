// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"context"
	"slices"

	"satld/internal/hostdir"
)

// Deleted returns those of some paths that tasks have written to, and that are gone although their disk is mounted.
// d must be of this node.
func (d Directories) Deleted(ctx context.Context, paths []string) (deleted []string) {
	for source, info := range new(hostdir.Inspector).Inspect(ctx, paths) {
		i := slices.IndexFunc(d.Uses, func(u Use) bool { return u.Path == source })
		if i < 0 || info.Kind != hostdir.Missing {
			continue
		}
		if u := d.Uses[i]; !u.File && !u.Remote && !info.Unmounted(source, u.MountPoint()) {
			deleted = append(deleted, source)
		}
	}
	slices.Sort(deleted)
	return deleted
}
