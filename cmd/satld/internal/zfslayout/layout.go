// SPDX-License-Identifier: BSD-2-Clause

// Package zfslayout gives the state directory a ZFS dataset of its own. In a boot environment, booting an older one
// would roll back the store and the volumes. See docs/reference/zfs.md.
package zfslayout

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/moby/sys/symlink"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/host/mounttable"
	"satld/internal/host/zfs"
)

// Dir is a state directory, which need not exist, and where it was when Find returned.
type Dir struct {
	path string // without symbolic links
	log  *slog.Logger
	sets zfs.Datasets // its Root is zfs_root, or ""

	holder mounttable.Mount // the file system that has the directory
	system mounttable.Mount // the root file system
}

// Find looks up a state directory. root is the configured dataset, or "".
func Find(ctx context.Context, dir, root string, log *slog.Logger) (Dir, error) {
	resolved, err := symlink.FollowSymlinkInScope(dir, "/")
	if err != nil {
		return Dir{}, err
	}
	mounts, err := bsdsys.Host.Mounts(ctx)
	return Dir{
		path: resolved, log: log, sets: zfs.Datasets{Root: root, Run: command.Run},
		holder: mounttable.Holding(mounts, resolved), system: mounttable.Holding(mounts, "/"),
	}, err
}

// Dataset returns the dataset that has the directory, or "" if it is not on ZFS.
func (d Dir) Dataset() string {
	if d.holder.Type != "zfs" {
		return ""
	}
	return d.holder.From
}

// HasOwnDataset reports whether a dataset is mounted at the directory.
func (d Dir) HasOwnDataset() bool { return d.Dataset() != "" && d.holder.On == d.path }

// InBootEnvironment reports whether the directory is on the root dataset or one below it, which bectl(8) clones with it.
func (d Dir) InBootEnvironment() bool {
	if d.Dataset() == "" || !strings.Contains(d.system.From, "/") { // a whole pool is no boot environment
		return false
	}
	return mounttable.IsBelow(d.system.From, d.Dataset())
}

// Empty reports whether the directory is missing or has no state. After an interrupted move, it may have the
// mount points of volumes.
func (d Dir) Empty() (bool, error) {
	entries, err := os.ReadDir(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if len(entries) == 1 && entries[0].Name() == "volumes" {
		return d.Moved(), err
	}
	return len(entries) == 0, err
}

// ErrNotCreated means that a new installation has got no dataset, as in a jail. It can do without one.
var ErrNotCreated = errors.New("cannot create a dataset for the state directory")

// Provide mounts a dataset at an empty directory: a new one, or the one that belongs there.
func (d Dir) Provide(ctx context.Context) error {
	t, err := d.target(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotCreated, err)
	}
	switch t.point {
	case "":
		if d.Moved() { // an empty dataset would pass for the copy
			return fmt.Errorf("%s was moved, but dataset %s does not exist: restore it, or rename %s back", d.path, t.name, d.Original())
		}
		if err := d.create(ctx, t.name, d.path); err != nil {
			return fmt.Errorf("%w: %w", ErrNotCreated, err)
		}
		return nil
	case d.path:
		return d.sets.Mount(ctx, t.name, d.path)
	}
	return d.finishMove(ctx, t.name)
}

// target is the dataset for a state directory.
type target struct {
	name  string
	point string // its mount point: the directory, its staging place, or "" if it does not exist yet
}

// target chooses satld's root dataset or, if that exists for another purpose, one below it.
func (d Dir) target(ctx context.Context) (target, error) {
	if d.sets.Root != "" {
		if err := d.sets.CheckRootExists(ctx); err != nil {
			return target{}, err
		}
	}
	root := d.root()
	for _, name := range []string{root, root + "/state"} {
		values, err := d.sets.Get(ctx, name, "mountpoint")
		if errors.Is(err, zfs.ErrMissing) {
			return target{name: name}, zfs.CheckRoot(name)
		}
		if err != nil {
			return target{}, err
		}
		if point := values[0]; point == d.path || point == d.staging() {
			return target{name, point}, nil
		}
	}
	return target{}, fmt.Errorf("datasets %[1]s and %[1]s/state exist with other mount points: set zfs_root to another dataset", root)
}

// root returns the name of satld's root dataset. It stays as close to the directory's present one as it can, to
// inherit encryption and the like.
func (d Dir) root() string {
	if d.sets.Root != "" {
		return d.sets.Root
	}
	if !d.InBootEnvironment() {
		return d.Dataset() + "/satl"
	}
	environments := path.Dir(d.system.From) // such as zroot/ROOT
	if !strings.Contains(environments, "/") {
		return environments + "/satl"
	}
	return path.Dir(environments) + "/satl"
}

func (d Dir) create(ctx context.Context, name, point string) error {
	free, err := d.available(ctx, path.Dir(name))
	if err != nil {
		return err
	}
	reserve := strconv.FormatInt(zfs.ReserveFor(free), 10) // if roots are datasets, KeepReserve takes it over
	// Roots that are plain copies have their programs in it.
	if _, err := d.sets.Call(ctx, "create", "-o", "mountpoint="+point, "-o", "refreservation="+reserve, "-o", "exec=on", "-o", "setuid=on", name); err != nil {
		return err
	}
	d.log.Info("dataset created for the state directory", "dataset", name)
	return os.Chmod(point, 0o700) //nolint:gosec // a directory
}

func (d Dir) available(ctx context.Context, dataset string) (int64, error) {
	values, err := d.sets.Get(ctx, dataset, "available")
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(values[0], 10, 64)
}
