// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"context"

	"github.com/containerd/errdefs"

	"satld/internal/model/volumeapi"
	"satld/volume"
)

// snapshotLister is an Inventory that also knows the snapshots of other programs.
type snapshotLister interface {
	AllSnapshots(ctx context.Context, names ...string) (map[string][]volume.Snapshot, error)
}

var _ snapshotLister = (*volume.Store)(nil)

// Snapshots returns the snapshots of this node's volumes by their names, oldest first. Unknown volumes have none.
func (c *Catalog) Snapshots(ctx context.Context, names ...string) (map[string][]volume.Snapshot, error) {
	if lister, ok := c.Volumes.(snapshotLister); ok {
		return lister.AllSnapshots(ctx, names...)
	}
	all := make(map[string][]volume.Snapshot)
	for _, name := range names {
		list, err := c.Volumes.Snapshots(name)
		if err != nil && !errdefs.IsNotFound(err) {
			return nil, err
		}
		all[name] = list
	}
	return all, nil
}

// allSnapshots returns the snapshots of volumes, also those of other programs, or nil if it cannot.
func (c *Catalog) allSnapshots(ctx context.Context, volumes []volume.Volume) map[string][]volume.Snapshot {
	var names []string
	for _, v := range volumes {
		names = append(names, v.Name)
	}
	all, err := c.Snapshots(ctx, names...)
	if err != nil {
		c.Log.Warn("counting only the snapshots that satld has taken", "err", err)
		return nil
	}
	return all
}

// countAllSnapshots corrects the numbers of snapshots by the result of allSnapshots.
func countAllSnapshots(volumes []volumeapi.Volume, all map[string][]volume.Snapshot) {
	if all == nil {
		return
	}
	for i, v := range volumes {
		countSnapshots(&volumes[i], all[v.Name])
	}
}

func countSnapshots(v *volumeapi.Volume, snapshots []volume.Snapshot) {
	v.Snapshots, v.Last = len(snapshots), nil
	if len(snapshots) > 0 {
		v.Last = &snapshots[len(snapshots)-1].Created
	}
}
