// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/identity"

	"satld/cluster"
	"satld/internal/model/volumeapi"
)

// Rollback returns the volume of a node to a snapshot. It stops the tasks that use the volume, and
// returns when they run again. Without force, it fails if newer snapshots would be lost.
func (o *Operator) Rollback(ctx context.Context, name, nodeID string, to volumeapi.RollbackVolume, report Report) error {
	tasks, stopped, err := o.rollBack(ctx, name, nodeID, to, report)
	if err != nil {
		return fmt.Errorf("roll back volume %s: %w", name, err)
	}
	done := volumeapi.VolumeProgress{Done: true}
	if len(tasks) > 0 {
		report(volumeapi.VolumeProgress{Status: "starting tasks"})
		if err := tasks.await(ctx, o.Cluster.Store(), report); err != nil {
			return fmt.Errorf("volume %s is rolled back to snapshot %s, but %w", name, to.Snapshot, err)
		}
		done.Down = time.Since(stopped)
	}
	report(done)
	return nil
}

// rollBack returns the tasks that were stopped, and when they were told to.
func (o *Operator) rollBack(ctx context.Context, name, nodeID string, to volumeapi.RollbackVolume, report Report) (tasks replicas, stopped time.Time, err error) {
	on, err := o.node(nodeID)
	if err != nil {
		return nil, stopped, err
	}
	var users []volumeapi.VolumeUser
	findUsers := func() error {
		if users, err = on.users(ctx, name); err != nil {
			return err
		}
		return checkContainers(users, false)
	}
	if err := findUsers(); err != nil {
		return nil, stopped, err
	}
	rollBack := func() error { return on.rollback(ctx, name, to) }
	if err := rollBack(); !errdefs.IsConflict(err) { // no task has it mounted, or it is impossible
		return nil, stopped, err
	}
	report(volumeapi.VolumeProgress{Status: "preparing the rollback"})
	release, err := on.prepareRollback(ctx, name, to.Snapshot)
	if err != nil {
		return nil, stopped, err
	}
	defer release()
	if err := findUsers(); err != nil { // that may have taken long
		return nil, stopped, err
	}
	tasks = findReplicas(o.Cluster.Store(), users)
	report(volumeapi.VolumeProgress{Status: "stopping tasks"})
	stopped = time.Now()
	id := identity.NewID()
	defer o.endHold(ctx, id)
	err = o.Cluster.HoldVolume(ctx, cluster.VolumeHold{
		ID: id, Volume: name, NodeID: nodeID, Reason: fmt.Sprintf("volume %s is being rolled back to snapshot %s", name, to.Snapshot),
	})
	if err == nil {
		err = awaitEnded(ctx, on, name)
	}
	if err == nil {
		err = whenFree(ctx, on, name, false, rollBack)
	}
	return tasks, stopped, err
}

// awaitEnded waits until no container of a volume runs. Each attempt at a rollback would query the storage.
func awaitEnded(ctx context.Context, on node, name string) error {
	return poll(ctx, func() error {
		users, err := on.users(ctx, name)
		if err := cmp.Or(err, checkContainers(users, false)); err != nil {
			return err
		}
		for _, u := range users {
			if u.Running {
				return errdefs.ErrConflict.WithMessage("volume is in use by task " + u.Name)
			}
		}
		return nil
	})
}
