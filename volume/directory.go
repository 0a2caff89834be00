// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"satld/internal/host/atomicfile"
	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
)

// directories stores volumes as plain directories, on any file system. A snapshot is a complete copy,
// which takes no space at first if the file system can share blocks between files (XFS).
type directories struct{ noSnapshots }

// These directories are beside the data.
const (
	directorySnapshots = "snapshots" // complete copies, by the names of the snapshots
	directoryCopy      = "copying"   // a copy that is not complete
	directoryReplaced  = "replaced"  // the data of before a rollback
)

// What btrfs keeps beside the data.
const (
	btrfsSnapshots = directorySnapshots // read-only subvolumes, by the names of the snapshots
	btrfsNext      = "next"             // a subvolume that is about to replace the data, or was replaced by it
	btrfsReceiving = "receiving"        // where btrfs-receive(8) creates a subvolume
)

func (directories) create(_ context.Context, path string) error {
	if err := os.Mkdir(path, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return nil
}

func (directories) configure(_ context.Context, path string, p properties) error {
	if p.size == 0 && (!p.noLimit || checkProjectQuotas(path) != nil) {
		return nil
	}
	return limitDirectory(path, p.size)
}

// mount checks that the data exists. A container must not start with an empty directory in its
// place.
func (d directories) mount(ctx context.Context, path string) error {
	if err := d.undoRollback(path); err != nil {
		return err
	}
	return d.check(ctx, path)
}

func (directories) check(_ context.Context, path string) error {
	_, err := os.Stat(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := os.Lstat(beside(path, directoryReplaced)); err == nil { // undoRollback restores it
		return nil
	}
	return errdefs.ErrFailedPrecondition.WithMessage("the directory " + path + " is missing: restore it, or remove the volume")
}

func (directories) unmount(context.Context, string) error { return nil }

func (d directories) destroy(_ context.Context, path string) error {
	if err := checkUnmounted(filepath.Dir(path)); err != nil {
		return err
	}
	if err := d.sweep(path); err != nil {
		return err
	}
	return errors.Join(fstree.Remove(beside(path, directorySnapshots)), fstree.Remove(path))
}

// checkUnmounted returns an errdefs.ErrFailedPrecondition if anything is mounted below dir.
func checkUnmounted(dir string) error {
	mounts, err := mounttable.MountedBelow(dir)
	if err != nil {
		return err
	}
	return refuseMounts(dir, mounts)
}

// refuseMounts returns the error for the mount points in dir, if there are any.
func refuseMounts(dir string, mounts []string) error {
	if len(mounts) == 0 {
		return nil
	}
	return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("%s has mounts: unmount %s first", dir, strings.Join(mounts, ", ")))
}

func (directories) usage(_ context.Context, path string) (int64, error) { return fstree.Size(path) }

// undoRollback restores the data if a rollback was killed between its two renames.
func (directories) undoRollback(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Rename(beside(path, directoryReplaced), path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// sweep removes what interrupted calls have left.
func (d directories) sweep(path string) error {
	if err := d.undoRollback(path); err != nil {
		return err
	}
	return errors.Join(fstree.Remove(beside(path, directoryCopy)), fstree.Remove(beside(path, directoryReplaced)))
}

// livePasses is how often the data is copied while containers write to it. The second pass only copies
// what has changed during the first one, so that little is left for the pause.
const livePasses = 2

func (d directories) snapshot(ctx context.Context, path, name string, freeze Freeze) error {
	return d.copyOnce(path, beside(path, directorySnapshots, name), func(copying string) error {
		var copied *manifest
		var err error
		for range livePasses {
			if copied, err = copyChanges(ctx, path, copying, copied, false); err != nil {
				return err
			}
		}
		resume, err := freeze(ctx)
		if err != nil {
			return err
		}
		defer resume()
		_, err = copyChanges(ctx, path, copying, copied, true)
		return err
	})
}

// copyOnce creates the directory to unless it exists. It appears when fill has written all of it.
func (d directories) copyOnce(path, to string, fill func(copying string) error) error {
	if _, err := os.Lstat(to); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	copying, err := d.newCopy(path, fill)
	if err != nil {
		return err
	}
	if err = os.Mkdir(filepath.Dir(to), 0o700); err == nil || errors.Is(err, fs.ErrExist) {
		err = os.Rename(copying, to)
	}
	if err != nil {
		return errors.Join(err, fstree.Remove(copying))
	}
	return errors.Join(atomicfile.SyncDir(filepath.Dir(to)), atomicfile.SyncDir(filepath.Dir(path)))
}

// newCopy has fill write to a new directory beside path, and returns that when it is on the disk.
func (d directories) newCopy(path string, fill func(copying string) error) (string, error) {
	copying := beside(path, directoryCopy)
	if err := d.sweep(path); err != nil {
		return "", err
	}
	if err := os.Mkdir(copying, 0o700); err != nil {
		return "", err
	}
	err := fill(copying)
	if err == nil {
		err = atomicfile.SyncTree(copying)
	}
	if err != nil {
		return "", errors.Join(err, fstree.Remove(copying))
	}
	return copying, nil
}

// copyChanges copies what has changed in a directory since an earlier call, which returned old, or
// everything if that is nil. frozen means that nothing writes to the directory.
func copyChanges(ctx context.Context, from, to string, old *manifest, frozen bool) (*manifest, error) {
	m, err := readManifest(ctx, from, frozen)
	if err != nil {
		return nil, err
	}
	if old == nil {
		if err := checkSpace(to, m.space); err != nil {
			return nil, err
		}
	}
	source, err := os.Open(from)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	target, err := os.Open(to)
	if err != nil {
		return nil, err
	}
	defer target.Close()
	changed, removed := m.since(old)
	root, err := os.OpenRoot(to)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	for _, name := range removed {
		if err := root.RemoveAll(name); err != nil {
			return nil, err
		}
	}
	return m, fstree.CopyFiles(ctx, source, target, changed, func(name string, st *unix.Stat_t) (bool, error) {
		switch {
		case st != nil && (m.matches(name, st) || frozen && runtime.GOOS == "freebsd" && m.unwritten(name, st)):
			return true, nil
		case frozen:
			return false, errdefs.ErrFailedPrecondition.WithMessage("the file changed while the containers were paused: another process of this host writes to the volume")
		}
		m.forget(name)
		return false, nil
	})
}

// checkSpace returns an error if a copy of some size would fill the disk, which other volumes may need
// too.
func checkSpace(dir string, size int64) error {
	free, err := freeSpace(dir)
	if err != nil || size <= free/10*9 || fstree.SharesBlocks(dir) {
		return err
	}
	return fmt.Errorf("a copy of the data takes %s, but only %s are free: free some space, or remove old snapshots: %w",
		units.BytesSize(float64(size)), units.BytesSize(float64(free)), unix.ENOSPC)
}

// freeSpace returns the bytes that are free on the file system of dir.
func freeSpace(dir string) (int64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return int64(st.Bavail) * int64(st.Bsize), nil
}

// copySnapshot copies a snapshot, which nothing changes.
func copySnapshot(ctx context.Context, from, to string) error {
	_, err := copyChanges(ctx, from, to, nil, true)
	return err
}

func (d directories) snapshots(_ context.Context, path string) ([]string, error) {
	if err := d.sweep(path); err != nil {
		return nil, err
	}
	return snapshotsBeside(path)
}

// snapshotsBeside lists the directories of the snapshots.
func snapshotsBeside(path string) (list []string, err error) {
	entries, err := os.ReadDir(beside(path, directorySnapshots))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		list = append(list, e.Name())
	}
	return list, nil
}

// removeSnapshot renames a snapshot first, so that a killed call leaves all or nothing.
func (d directories) removeSnapshot(_ context.Context, path, name string) error {
	if err := d.sweep(path); err != nil {
		return err
	}
	err := os.Rename(beside(path, directorySnapshots, name), beside(path, directoryCopy))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fstree.Remove(beside(path, directoryCopy))
}

// rollback keeps the newer snapshots: each is a copy of its own.
func (d directories) rollback(ctx context.Context, path, name string, _ []string, _ bool) error {
	if err := checkUnmounted(path); err != nil {
		return err
	}
	copying, err := d.newCopy(path, func(copying string) error {
		return copySnapshot(ctx, beside(path, directorySnapshots, name), copying)
	})
	if err != nil {
		return err
	}
	return errors.Join(d.replace(path, copying), d.sweep(path))
}

// replace makes the directory next the data, and moves the data to directoryReplaced.
func (d directories) replace(path, next string) error {
	if err := fstree.ClearFlags(path); err != nil {
		return err
	}
	err := os.Rename(path, beside(path, directoryReplaced))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = os.Rename(next, path)
	}
	if err != nil {
		return errors.Join(err, d.undoRollback(path))
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// duplicate creates a snapshot that is equal to another one.
func (d directories) duplicate(ctx context.Context, path, name, to string) error {
	return d.copyOnce(path, beside(path, directorySnapshots, to), func(copying string) error {
		return copySnapshot(ctx, beside(path, directorySnapshots, name), copying)
	})
}

// exchange makes a snapshot the data, and the data that snapshot. It copies and deletes nothing.
func (d directories) exchange(path, name string) error {
	snapshot := beside(path, directorySnapshots, name)
	if err := errors.Join(checkUnmounted(path), d.sweep(path)); err != nil {
		return err
	}
	if err := d.replace(path, snapshot); err != nil {
		return err
	}
	if err := os.Rename(beside(path, directoryReplaced), snapshot); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// clone takes over a temporary snapshot, which nothing else needs, instead of copying it.
func (d directories) clone(ctx context.Context, path, name, to string) error {
	from := beside(path, directorySnapshots, name)
	if temporary(name) {
		if err := os.Rename(from, to); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return d.copyOnce(to, to, func(copying string) error { return copySnapshot(ctx, from, copying) })
}

func (directories) open(_ context.Context, path, name string) (string, func() error, error) {
	dir := beside(path, directorySnapshots, name)
	_, err := os.Stat(dir)
	return dir, func() error { return nil }, err
}

// beside returns the path of something in the directory of the volume whose data is at path.
func beside(path string, names ...string) string {
	return filepath.Join(append([]string{filepath.Dir(path)}, names...)...)
}
