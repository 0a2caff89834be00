// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"time"

	"satld/internal/host/command"
	"satld/internal/host/meter"
	"satld/internal/host/mounttable"
	"satld/internal/host/zfs"
	"satld/internal/util/loop"
)

// The time between two looks at the reserve.
const (
	tightReserveInterval = 5 * time.Second
	idleReserveInterval  = 5 * time.Minute
)

// keepReserve maintains the space that lets tasks start on a full ZFS pool, until ctx ends.
func (d *daemon) keepReserve(ctx context.Context) {
	sets := zfs.Datasets{Root: d.host.images.ZFSRoot(), Run: command.Run}
	if sets.Root == "" {
		return
	}
	var tight bool
	var kept, warned time.Time
	for wait := time.Duration(0); loop.Sleep(ctx, wait); wait = tightReserveInterval {
		due := tight || time.Since(kept) >= idleReserveInterval
		if !due && !d.stateIsTight() {
			continue
		}
		state, err := d.stateDataset(ctx, sets.Root)
		if err == nil {
			tight, err = sets.KeepReserve(ctx, state)
		}
		kept = time.Now()
		if failed := err != nil && ctx.Err() == nil; failed && time.Since(warned) >= idleReserveInterval {
			warned = kept
			d.log.Warn("cannot reserve space for a full pool; will retry", "err", err)
		}
	}
}

// stateIsTight reports whether the state directory is on ZFS and short of space. It starts no process.
func (d *daemon) stateIsTight() bool {
	u, err := meter.Stat(d.cfg.StateDir)
	return err == nil && u.Pooled && u.Free < zfs.Tight+zfs.MaxShare
}

// stateDataset returns the dataset of the state directory, or "" if that is not one of satld's.
func (d *daemon) stateDataset(ctx context.Context, root string) (string, error) {
	dir, err := d.cfg.findStateDir(ctx, d.log)
	if dir.HasOwnDataset() && mounttable.IsBelow(root, dir.Dataset()) {
		return dir.Dataset(), err
	}
	return "", err
}
