// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"context"
	"slices"

	"satld/internal/host/hostdir"
)

// Deleted returns those of some paths that tasks have written to, and that are gone although their disk is mounted.
// d must be of this node.
func (d Directories) Deleted(ctx context.Context, paths []string) (deleted []string) {
	for _, source := range paths {
		i := slices.IndexFunc(d.Uses, func(u Use) bool { return u.Path == source })
		if i < 0 || d.Uses[i].File || d.Uses[i].Remote {
			continue
		}
		info := new(hostdir.Inspector).Inspect(ctx, []string{source})[source]
		if info.Kind == hostdir.Missing && !info.Unmounted(source, d.Uses[i].MountPoint()) {
			deleted = append(deleted, source)
		}
	}
	return deleted
}
