// SPDX-License-Identifier: BSD-2-Clause

package zfs

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/containerd/errdefs"
)

// Destroy deletes one of satld's datasets with its snapshots, if it exists. It refuses datasets
// that are not marked as satld's or have foreign datasets below them. A hold leaves it untouched. With
// deferred, a snapshot that others have cloned goes with the last clone, and the dataset stays. Both are a HeldError.
func (d Datasets) Destroy(ctx context.Context, name string, deferred bool) error {
	return d.DestroyChecked(ctx, name, deferred, func() error { return nil })
}

// DestroyChecked is Destroy with a last check, which runs when the dataset is unmounted and still whole. If
// that fails, the dataset is mounted again.
func (d Datasets) DestroyChecked(ctx context.Context, name string, deferred bool, check func() error) error {
	if err := d.Check(name); err != nil {
		return err
	}
	all, err := d.Below(ctx, name)
	if err != nil || len(all) == 0 {
		return err
	}
	snapshots, err := d.checkOwn(name, all)
	if err != nil {
		return err
	}
	if len(snapshots) > 0 {
		if err := d.checkSnapshotsFree(ctx, name, deferred); err != nil {
			return err
		}
	}
	if all[0].Mounted { // otherwise zfs(8) deletes the snapshots, and then finds that it is in use
		if _, err := d.Call(ctx, "unmount", name); err != nil {
			return Busy(name, err)
		}
	}
	if err := check(); err != nil {
		if all[0].Mounted {
			_, mountErr := d.Call(context.WithoutCancel(ctx), "mount", name)
			return errors.Join(err, mountErr)
		}
		return err
	}
	if len(snapshots) > 0 && deferred {
		if _, err := d.Call(ctx, "destroy", "-d", name+"@"+strings.Join(snapshots, ",")); err != nil {
			return Held(name, err)
		}
	}
	if _, err := d.Call(ctx, "destroy", "-r", name); err != nil && !errors.Is(err, ErrMissing) {
		return Held(name, err)
	}
	return nil
}

// checkOwn returns the names of a dataset's snapshots, if all that is listed below it is satld's.
func (d Datasets) checkOwn(name string, below []Dataset) (snapshots []string, err error) {
	for _, found := range below {
		snapshot, ok := strings.CutPrefix(found.Name, name+"@")
		switch {
		case found.Snapshot() == "" && found.State != d.State:
			return nil, errForeign(found, d.State)
		case ok:
			snapshots = append(snapshots, snapshot)
		case found.Name != name:
			return nil, errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf(
				"refusing to destroy dataset %s: %s below it does not belong to satld", name, found.Name))
		}
	}
	return snapshots, nil
}

func (d Datasets) checkSnapshotsFree(ctx context.Context, name string, allowClones bool) error {
	history, err := d.History(ctx, name)
	if err != nil {
		return err
	}
	if allowClones {
		return d.checkHolds(ctx, history)
	}
	return d.CheckDestroyable(ctx, history)
}
