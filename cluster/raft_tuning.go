// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/storewatch"
)

// tuneRaft applies the raft settings of the cluster's spec to this manager until ctx is done:
// how often it makes a snapshot, and how many entries it keeps for slow followers.
func (m *membership) tuneRaft(ctx context.Context) error {
	if m.cfg.compact != 0 {
		return nil // a test has its own settings
	}
	watch, cancel := storewatch.Watch(m.store.WatchQueue(), api.EventCreateCluster{}, api.EventUpdateCluster{})
	defer cancel()
	var applied api.RaftConfig
	for {
		var wanted api.RaftConfig
		m.store.View(func(tx store.ReadTx) {
			if c := store.GetCluster(tx, m.id.clusterID()); c != nil {
				wanted = c.Spec.Raft
			}
		})
		if wanted != applied {
			if err := m.raft.Tune(wanted.SnapshotInterval, wanted.LogEntriesForSlowFollowers); err != nil {
				m.log.Warn("cannot apply raft settings", "err", err)
			}
			applied = wanted
		}
		select {
		case <-ctx.Done():
			return nil
		case <-watch:
			storewatch.Drain(watch)
		}
	}
}
