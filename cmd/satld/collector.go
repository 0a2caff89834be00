// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/build"
	"satld/cluster/access"
	"satld/cluster/imageops"
	"satld/cmd/satld/internal/reclaim"
	"satld/internal/host/imageuse"
	"satld/internal/host/meter"
	"satld/internal/store/storepeek"
)

// collectorWait is how long the collector waits for the cluster. The full disk may be why there is no leader.
const collectorWait = 2 * time.Second

// openCollector opens what keeps old images and build cache from filling the disk.
func (d *daemon) openCollector() {
	c := d.cluster.Load()
	d.imageUse = imageuse.Open(filepath.Join(d.cfg.StateDir, "images", "use.json"), d.log)
	d.collector = reclaim.New(reclaim.Config{
		Images: &imageops.Remover{
			Images: d.host.images, Containers: d.exec, Cluster: c, Ledger: d.imageUse, Events: d.events, Log: d.log,
			Gate: access.Gate{Cluster: c, LoadTimeout: collectorWait, LeaderTimeout: collectorWait},
		},
		Ledger: d.imageUse, Disk: meter.New(d.cfg.StateDir, d.log), Off: d.cfg.KeepImages, Log: d.log,
		PruneCache: func(ctx context.Context, unused time.Duration) (bool, error) {
			deleted, err := d.builder.Prune(ctx, build.Prune{All: true, Unused: unused})
			return len(deleted) > 0, err
		},
		InUse: func() []string { return slices.Collect(maps.Keys(imageops.Uses(d.exec.List()))) },
		Deploys: func() (sum uint64) {
			c.Store().View(func(tx store.ReadTx) {
				for s := range storepeek.EachService(tx) {
					sum += s.Meta.Version.Index
				}
			})
			return sum
		},
	})
	d.host.images.Observe(d.collector)
}
