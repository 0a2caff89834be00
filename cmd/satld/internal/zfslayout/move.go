// SPDX-License-Identifier: BSD-2-Clause

package zfslayout

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/docker/go-units"

	"satld/internal/host/atomicfile"
	"satld/internal/host/bsdsys"
	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
)

// A move copies the directory to a dataset that is mounted beside it, renames the original, and mounts the dataset
// in its place. Before the rename the original counts, and another move copies it again. After it the copy is
// complete, and Provide finishes the move. Nothing deletes the original.

// staging is where the dataset is mounted while it is filled.
func (d Dir) staging() string { return d.path + ".moving" }

// Original is where a move leaves the original directory.
func (d Dir) Original() string { return d.path + ".moved" }

// Moved reports whether a move has renamed the original.
func (d Dir) Moved() bool {
	_, err := os.Lstat(d.Original())
	return err == nil
}

// Move moves the files of the directory, which nothing may use, to a dataset of their own.
func (d Dir) Move(ctx context.Context) error {
	if d.Moved() {
		return fmt.Errorf("%s exists: rename or delete it", d.Original())
	}
	t, err := d.target(ctx)
	if err != nil {
		return err
	}
	if t.point == d.path {
		return fmt.Errorf("dataset %s belongs at %s, but that directory has other files: rename one of them", t.name, d.path)
	}
	if err := d.unmountInside(ctx); err != nil {
		return err
	}
	if err := d.stage(ctx, t); err != nil {
		return err
	}
	if err := d.copy(ctx, t.name); err != nil {
		return fmt.Errorf("copy %s to dataset %s: %w", d.path, t.name, err)
	}
	if err := os.Rename(d.path, d.Original()); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(filepath.Dir(d.path)); err != nil {
		return err
	}
	return d.finishMove(ctx, t.name)
}

// unmountInside unmounts the roots and volumes in the directory, which the next daemon mounts again.
func (d Dir) unmountInside(ctx context.Context) error {
	mounts, err := bsdsys.Host.Mounts(ctx)
	if err != nil {
		return err
	}
	parts := []string{d.sets.Root + "/containers", d.sets.Root + "/volumes"}
	for _, point := range mounttable.Below(mounts, d.path) {
		m := mounttable.Holding(mounts, point)
		if m.Type != "zfs" || !slices.Contains(parts, path.Dir(m.From)) {
			return fmt.Errorf("%s is mounted at %s: unmount it for the move", m.From, point)
		}
		if err := d.sets.Unmount(ctx, m.From); err != nil {
			return fmt.Errorf("%w: if `jls -d` shows dying jails, repeat the command when they are gone", err)
		}
	}
	return nil
}

// stage mounts the target beside the directory, without the files of an earlier attempt.
func (d Dir) stage(ctx context.Context, t target) error {
	if t.point == "" {
		return d.create(ctx, t.name, d.staging())
	}
	if err := d.mount(ctx, t.name, d.staging()); err != nil {
		return err
	}
	entries, err := os.ReadDir(d.staging())
	for _, e := range entries {
		if e.Name() != ".zfs" {
			err = errors.Join(err, fstree.RemoveIn(d.staging(), e.Name()))
		}
	}
	return err
}

// mount makes sure that point shows a dataset.
func (d Dir) mount(ctx context.Context, name, point string) error {
	mounts, err := bsdsys.Host.Mounts(ctx)
	if err != nil || mounttable.Holding(mounts, point).From == name {
		return err
	}
	return d.sets.Mount(ctx, name, point)
}

func (d Dir) copy(ctx context.Context, dataset string) error {
	size, err := fstree.Space(ctx, d.path)
	if err != nil {
		return err
	}
	free, err := d.available(ctx, dataset)
	if err != nil {
		return err
	}
	if size > free {
		return fmt.Errorf("it takes %s, but only %s are free", units.BytesSize(float64(size)), units.BytesSize(float64(free)))
	}
	d.log.Info("copying the state directory", "size", units.BytesSize(float64(size)))
	to, err := os.Open(d.staging())
	if err != nil {
		return err
	}
	if err := errors.Join(fstree.Copy(ctx, d.path, to), to.Close()); err != nil {
		return err
	}
	return d.sets.Unmount(ctx, dataset) // which waits for the disk
}

// finishMove mounts the complete copy at the directory.
func (d Dir) finishMove(ctx context.Context, name string) error {
	if !d.Moved() {
		return fmt.Errorf("%s is empty, and dataset %s has a copy that may be incomplete: restore the directory, or destroy the dataset", d.path, name)
	}
	if err := d.unmountInside(ctx); err != nil { // a boot has mounted the volumes
		return err
	}
	if _, err := d.sets.Call(ctx, "set", "mountpoint="+d.path, name); err != nil {
		return err
	}
	if err := d.mount(ctx, name, d.path); err != nil {
		return err
	}
	if err := os.Remove(d.staging()); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
