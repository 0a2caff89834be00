// SPDX-License-Identifier: BSD-2-Clause

// Package snapshotlist lists the snapshots that users see, through the released interfaces of a volume store.
package snapshotlist

import (
	"context"

	"github.com/containerd/errdefs"

	"satld/volume"
)

// Store knows the snapshots that satld has taken.
type Store interface {
	Snapshots(name string) ([]volume.Snapshot, error)
}

// fullStore also knows those of other programs.
type fullStore interface {
	AllSnapshots(ctx context.Context, names ...string) (map[string][]volume.Snapshot, error)
}

var _ fullStore = (*volume.Store)(nil)

// Of returns the snapshots of volumes by their names, oldest first. Unknown volumes have none.
func Of(ctx context.Context, store Store, names ...string) (map[string][]volume.Snapshot, error) {
	if full, ok := store.(fullStore); ok {
		return full.AllSnapshots(ctx, names...)
	}
	all := make(map[string][]volume.Snapshot)
	for _, name := range names {
		list, err := store.Snapshots(name)
		if err != nil && !errdefs.IsNotFound(err) {
			return nil, err
		}
		all[name] = list
	}
	return all, nil
}
