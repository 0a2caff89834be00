// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"satld/internal/host/bsdsys"
	"satld/internal/host/mounttable"
	"satld/internal/host/zfs"
)

// mount makes sure that path shows the volume's own dataset. Usually that takes no call of zfs(8).
func (d datasets) mount(ctx context.Context, path string) error {
	name, shown, err := d.shown(ctx, path)
	if err != nil {
		return err
	}
	if shown == name {
		return checkVisible(name, path)
	}
	found, err := d.find(ctx, path)
	if err != nil {
		return err
	}
	if err := d.uncover(ctx, path); err != nil {
		return err
	}
	if !found.Mounted {
		if err := d.mountAt(ctx, name, path); err != nil {
			return err
		}
	}
	if _, shown, err = d.shown(ctx, path); err != nil || shown == name {
		return err
	}
	return notVisible(name, path)
}

// mountAt mounts a dataset. One whose receive was interrupted has no mount point yet.
func (d datasets) mountAt(ctx context.Context, name, path string) error {
	point, err := d.Get(ctx, name, "mountpoint")
	if err != nil {
		return err
	}
	if point[0] == "none" {
		slog.Warn("the dataset of a volume has no mount point: setting it", "dataset", name, "path", path)
		if err := d.setMountPoint(ctx, name, path); err != nil {
			return err
		}
		if _, shown, err := d.shown(ctx, path); err != nil || shown == name { // zfs(8) may have mounted it
			return err
		}
	}
	return d.Mount(ctx, name, path)
}

func (d datasets) setMountPoint(ctx context.Context, name, path string) error {
	_, err := d.Call(ctx, "set", "mountpoint="+path, name)
	return err
}

func (d datasets) check(ctx context.Context, path string) error {
	name, shown, err := d.shown(ctx, path)
	if err != nil {
		return err
	}
	if shown == name {
		return checkVisible(name, path)
	}
	found, err := d.find(ctx, path)
	switch {
	case err != nil:
		return err
	case shown != "":
		return d.checkBackup(ctx, shown, name, path)
	case found.Mounted:
		return notVisible(name, path)
	}
	return nil
}

// shown returns the dataset that belongs at path, and the one that is mounted there on top, or "".
func (d datasets) shown(ctx context.Context, path string) (own, shown string, err error) {
	if own, err = d.name(path); err != nil {
		return "", "", err
	}
	mounts, err := bsdsys.Host.Mounts(ctx)
	return own, mounttable.DatasetAt(mounts, path), err
}

// uncover unmounts the backups that are mounted in the place of a volume. See zfs.Datasets.Received.
func (d datasets) uncover(ctx context.Context, path string) error {
	for {
		own, shown, err := d.shown(ctx, path)
		if err != nil || shown == own || shown == "" {
			return err
		}
		if err := d.checkBackup(ctx, shown, own, path); err != nil {
			return err
		}
		slog.Warn("unmounting a backup that hides a volume; set canmount=noauto on it", "dataset", shown)
		if _, err := d.Call(ctx, "unmount", shown); err != nil {
			return zfs.Busy(shown, err)
		}
	}
}

// checkOnlyDatasets returns an error if anything is mounted in a volume's directory, except datasets at its path.
func checkOnlyDatasets(ctx context.Context, path string) error {
	mounts, err := bsdsys.Host.Mounts(ctx)
	if err != nil {
		return err
	}
	mounts = slices.DeleteFunc(mounts, func(m mounttable.Mount) bool { return m.Type == "zfs" && m.On == path })
	dir := filepath.Dir(path)
	return refuseMounts(dir, mounttable.Below(mounts, dir))
}

// checkBackup returns an error if the dataset cover may have data that the volume lacks: a task of an
// earlier release may have run on it.
func (d datasets) checkBackup(ctx context.Context, cover, own, path string) error {
	received, err := d.Received(ctx, cover)
	if err != nil {
		return err
	}
	written, err := d.Get(ctx, cover, "written")
	if err != nil {
		return err
	}
	if !received || written[0] != "0" {
		return zfs.CoverError(cover, own, path)
	}
	return nil
}

// mountDatasets puts the data of all volumes at their paths, where operators look for it too.
func (s *Store) mountDatasets(ctx context.Context) {
	for _, v := range s.List() {
		if v.Storage != kindZFS || v.Problem != nil {
			continue
		}
		if err := s.exclusively(ctx, v.Name, func() error { return s.zfs.mount(ctx, v.Path) }); err != nil {
			s.log.Warn("cannot mount volume", "volume", v.Name, "err", err)
		}
	}
}

// checkVisible returns an error if a mounted dataset is not at path: the system may have mounted it
// before the file system that path is on, or elsewhere. A container must not start with an empty
// directory in its place.
func checkVisible(dataset, path string) error {
	if seen, err := isMountPoint(path); err != nil || seen {
		return err
	}
	return notVisible(dataset, path)
}

func notVisible(dataset, path string) error {
	return unavailable("dataset %s is not visible at %s: run zfs unmount %s and zfs set mountpoint=%s %s", dataset, path, dataset, path, dataset)
}

// isMountPoint reports whether a directory is on another file system than its parent.
func isMountPoint(path string) (bool, error) {
	inside, err := os.Stat(path)
	if err != nil {
		return false, err
	}
	outside, err := os.Stat(filepath.Dir(path))
	if err != nil {
		return false, err
	}
	return inside.Sys().(*syscall.Stat_t).Dev != outside.Sys().(*syscall.Stat_t).Dev, nil
}
