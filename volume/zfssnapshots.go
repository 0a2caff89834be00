// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"satld/internal/host/zfs"
	"satld/internal/util/fault"
)

// snapshot succeeds if the snapshot exists.
func (d datasets) snapshot(ctx context.Context, path, name string, _ Freeze) error {
	found, err := d.find(ctx, path)
	if err != nil {
		return err
	}
	if full := found.Name + "@" + name; len(full) > zfs.MaxName {
		return fault.Invalid("snapshot name %s is too long: %s can have at most %d characters", name, full, zfs.MaxName)
	}
	_, err = d.Call(ctx, "snapshot", found.Name+"@"+name)
	if errors.Is(err, zfs.ErrExists) {
		return nil
	}
	return err
}

func (d datasets) snapshots(ctx context.Context, path string) ([]string, error) {
	found, err := d.find(ctx, path)
	if err != nil {
		return nil, err
	}
	return d.snapshotsOf(ctx, found.Name)
}

// snapshotsOf returns the names of a dataset's snapshots, the oldest first.
func (d datasets) snapshotsOf(ctx context.Context, name string) (list []string, err error) {
	history, err := d.History(ctx, name)
	for _, s := range history.Snapshots() {
		list = append(list, s.Name)
	}
	return list, err
}

func (d datasets) removeSnapshot(ctx context.Context, path, name string) error {
	dataset, err := d.name(path)
	if err != nil {
		return err
	}
	return d.destroySnapshots(ctx, dataset, name)
}

// destroySnapshots ignores snapshots that do not exist.
func (d datasets) destroySnapshots(ctx context.Context, name string, snapshots ...string) error {
	_, err := d.Call(ctx, "destroy", name+"@"+strings.Join(snapshots, ","))
	if errors.Is(err, zfs.ErrNoSnapshots) || errors.Is(err, zfs.ErrMissing) {
		return nil
	}
	return zfs.Held(name+"@"+strings.Join(snapshots, ","), err)
}

func (d datasets) rollback(ctx context.Context, path, name string, _ []string, force bool) error {
	target, newer, err := d.planRollback(ctx, path, name, force)
	if err != nil {
		return err
	}
	args := []string{"rollback", target.String()}
	if force || len(newer) > 0 {
		args = slices.Insert(args, 1, "-r")
	}
	_, err = d.Call(ctx, args...)
	return zfs.Held(target.Dataset, err)
}

// planRollback returns the snapshot and what a rollback to it destroys, or why ZFS or satld would refuse that.
func (d datasets) planRollback(ctx context.Context, path, name string, force bool) (target zfs.Point, newer zfs.History, err error) {
	dataset, err := d.name(path)
	if err != nil {
		return target, nil, err
	}
	history, err := d.History(ctx, dataset)
	if err != nil {
		return target, nil, err
	}
	target, ok := history.Snapshot(name)
	if !ok {
		return target, nil, fault.NotFound("dataset %s has no snapshot %s", dataset, name)
	}
	newer = history.After(target)
	if err := d.CheckDestroyable(ctx, newer); err != nil { // first, because --force would not help
		return target, nil, err
	}
	if lost := describeLoss(newer); lost != "" && !force {
		return target, nil, unavailable("newer snapshots would be deleted, because ZFS cannot keep them: %s (to delete them, use --force)", lost)
	}
	return target, newer, nil
}

// describeLoss names the points that users would miss, newest first.
func describeLoss(points zfs.History) string {
	var names []string
	for _, p := range slices.Backward(points) {
		if p.Bookmark {
			names = append(names, "bookmark "+p.Name)
		} else if !temporary(p.Name) {
			names = append(names, p.Name)
		}
	}
	return strings.Join(names, ", ")
}

// open uses the hidden directory in which ZFS shows snapshots.
func (d datasets) open(ctx context.Context, path, name string) (string, func() error, error) {
	if err := d.mount(ctx, path); err != nil {
		return "", nil, err
	}
	dir := filepath.Join(path, ".zfs", "snapshot", name)
	_, err := os.Stat(dir)
	return dir, func() error { return nil }, err
}
