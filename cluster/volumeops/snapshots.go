// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"context"

	"satld/internal/model/volumeapi"
	"satld/volume"
)

// allSnapshots returns the snapshots of volumes, also those of other programs, or nil if it cannot.
func (c *Catalog) allSnapshots(ctx context.Context, volumes []volume.Volume) map[string][]volume.Snapshot {
	var names []string
	for _, v := range volumes {
		names = append(names, v.Name)
	}
	all, err := c.Volumes.AllSnapshots(ctx, names...)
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
