// SPDX-License-Identifier: BSD-2-Clause

package zfslayout

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/mounttable"
	"satld/internal/host/zfs"
)

// Uncover unmounts the backups that hide the directory's own dataset, with the datasets that were mounted in
// them. See zfs.Datasets.Received.
func (d Dir) Uncover(ctx context.Context) error {
	mounts, err := bsdsys.Host.Mounts(ctx)
	if err != nil {
		return err
	}
	mounts = slices.DeleteFunc(mounts, func(m mounttable.Mount) bool { return m.Type != "zfs" || !mounttable.IsBelow(d.path, m.On) })
	var stack []string // the datasets at the directory itself
	top := 0
	for i, m := range mounts {
		if m.On == d.path {
			stack, top = append(stack, m.From), i
		}
	}
	if len(stack) < 2 {
		return nil
	}
	cover := mounts[top].From
	own, err := d.original(ctx, stack)
	if err != nil || own == cover {
		return err
	}
	if err := d.checkUnused(ctx, cover, own); err != nil {
		return err
	}
	d.log.Warn("unmounting a backup that hides the state directory; set canmount=noauto on it and on the copies of volumes", "dataset", cover)
	for _, m := range slices.Backward(mounts[top:]) {
		if _, err := d.sets.Call(ctx, "unmount", m.From); err != nil {
			return err
		}
	}
	return d.Uncover(ctx)
}

// original returns the uppermost of the datasets at the directory that is no backup.
func (d Dir) original(ctx context.Context, stack []string) (string, error) {
	for _, name := range slices.Backward(stack) {
		if received, err := d.sets.Received(ctx, name); err != nil || !received {
			return name, err
		}
	}
	return "", fmt.Errorf("the backups %s are all mounted at %s: set canmount=noauto on all but the right one, and reboot", strings.Join(stack, ", "), d.path)
}

// checkUnused returns an error if a daemon has run on the dataset cover since its last snapshot. Each writes the lock file.
func (d Dir) checkUnused(ctx context.Context, cover, hidden string) error {
	lock, err := os.Stat(filepath.Join(d.path, "lock"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	history, err := d.sets.History(ctx, cover)
	if err != nil {
		return err
	}
	if len(history) == 0 || lock.ModTime().Truncate(time.Second).After(history[len(history)-1].Created) {
		return zfs.CoverError(cover, hidden, d.path)
	}
	return nil
}
