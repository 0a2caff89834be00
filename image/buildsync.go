// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"satld/internal/host/atomicfile"
	"satld/internal/host/fstree"
	"satld/internal/host/platform"
	"satld/internal/host/unreadable"
)

// A build changes many small files, and would take twice as long if it waited for the disk each
// time. The build cache can be created again, so it only has to be whole or gone. As long as the
// machine runs, the system keeps what a killed daemon has written. Begin therefore records the
// current boot, and if the machine has started again since, Open deletes the whole cache.

// Begin returns a directory for the builder's own files, which are deleted with the build cache
// after a power failure. Nothing in it needs to be synced to disk.
func (b *BuildRoots) Begin() (dir string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	dir = filepath.Join(b.dir, solverName)
	if b.unsynced {
		return dir, nil
	}
	b.MakeRoom()
	if err := atomicfile.WriteDurably(filepath.Join(b.dir, unsyncedName), []byte(platform.BootID()), fileMode); err != nil {
		return "", fmt.Errorf("opening build cache: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("opening build cache: %w", err)
	}
	b.unsynced = true
	return dir, nil
}

// MakeRoom frees a little space if the disk is full, so that the builder can record what it deletes.
// No root can be mounted until that space is reserved again.
func (b *BuildRoots) MakeRoom() { b.reserve().dropIfFull() }

func (b *BuildRoots) reserve() reserve {
	return reserve{filepath.Join(b.dir, solverName, "reserve"), buildReserve, b.store.log}
}

// Unsynced reports whether the last user of the build cache has not closed the store, so that something
// may be mounted.
func (b *BuildRoots) Unsynced() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.unsynced
}

// Used reports whether there is a build cache.
func (b *BuildRoots) Used() bool { return exists(filepath.Join(b.dir, solverName)) }

// Clear deletes the build cache, which nothing may use.
func (b *BuildRoots) Clear(ctx context.Context) error {
	if err := b.Sweep(ctx, nil); err != nil {
		return err
	}
	return fstree.Remove(filepath.Join(b.dir, solverName))
}

// sync writes the build cache to disk, so that it survives a restart of the machine.
func (b *BuildRoots) sync() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.unsynced {
		return nil
	}
	if err := syncFS(b.dir); err != nil {
		return fmt.Errorf("writing build cache to disk: %w", err)
	}
	if err := os.Remove(filepath.Join(b.dir, unsyncedName)); err != nil {
		return fmt.Errorf("writing build cache to disk: %w", err)
	}
	b.unsynced = false
	return nil
}

// checkSynced deletes the build cache if the machine has restarted before it was on disk.
func (b *BuildRoots) checkSynced() error {
	boot, err := os.ReadFile(filepath.Join(b.dir, unsyncedName))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil && !unreadable.Is(err) { // an unknown boot counts as another
		return fmt.Errorf("reading state of build cache: %w", err)
	}
	if id := platform.BootID(); id != "" && id == string(boot) {
		b.unsynced = true
		b.store.layers.added++ // an image may need a layer of the cache that is not on disk yet
		return nil
	}
	b.store.log.Warn("deleting the build cache: the machine stopped before it was on disk")
	dirs, err := os.ReadDir(b.dir)
	if err != nil {
		return err
	}
	for _, d := range dirs {
		if d.Name() == unsyncedName {
			continue
		}
		dir, ctx, maker := b.path(d.Name()), context.Background(), b.store.containers.maker
		if d.IsDir() && d.Name() != solverName {
			err = errors.Join(maker.unmount(ctx, dir), maker.remove(ctx, dir))
		}
		if err = errors.Join(err, fstree.Remove(dir)); err != nil {
			return fmt.Errorf("deleting build cache: %w", err)
		}
	}
	return os.Remove(filepath.Join(b.dir, unsyncedName))
}
