// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"context"

	"github.com/containerd/errdefs"

	"satld/internal/volumeapi"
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

// countAllSnapshots corrects the numbers of snapshots by what other programs have done.
func (c *Catalog) countAllSnapshots(ctx context.Context, volumes []volumeapi.Volume) {
	var names []string
	for i := range volumes {
		names = append(names, volumes[i].Name)
	}
	all, err := c.Snapshots(ctx, names...)
	if err != nil {
		c.Log.Warn("counting only the snapshots that satld has taken", "err", err)
		return
	}
	for i, name := range names {
		countSnapshots(&volumes[i], all[name])
	}
}

func countSnapshots(v *volumeapi.Volume, snapshots []volume.Snapshot) {
	v.Snapshots, v.Last = len(snapshots), nil
	if len(snapshots) > 0 {
		v.Last = &snapshots[len(snapshots)-1].Created
	}
}
