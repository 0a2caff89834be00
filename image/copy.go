// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"satld/internal/host/fstree"
)

// copier creates a root by copying the layers over each other. It is slow and
// takes a lot of space, but works everywhere. The copy is created beside the
// root and renamed, so a root is complete or missing. There is nothing to
// unmount.
type copier struct{}

const unfinishedName = "rootfs.new"

func (copier) kind() string                                        { return "copy" }
func (copier) unmount(context.Context, string) error               { return nil }
func (copier) layers(string) ([]string, error)                     { return nil, nil }
func (copier) kept(context.Context) (int64, error)                 { return 0, nil }
func (copier) sweep(context.Context, func() map[string]bool) error { return nil }
func (copier) changes(dir string) fstree.Source {
	return fstree.Source{Dir: filepath.Join(dir, rootName)}
}
func (copier) remove(_ context.Context, dir string) error {
	return fstree.RemoveIn(dir, rootName, unfinishedName)
}

// mounted reports true while the copy exists: whether a container runs in it
// cannot be seen here.
func (copier) mounted(dir string) bool {
	return exists(filepath.Join(dir, rootName))
}

func (c copier) mount(ctx context.Context, dir string, layers []tree) error {
	if c.mounted(dir) {
		return nil
	}
	fresh := filepath.Join(dir, unfinishedName)
	if err := fstree.Remove(fresh); err != nil {
		return err
	}
	if err := errors.Join(os.Mkdir(fresh, 0o755), os.Chmod(fresh, 0o755)); err != nil {
		return err
	}
	for _, l := range layers {
		if err := fstree.Apply(ctx, l.dir, fresh); err != nil {
			return fmt.Errorf("copying layer %s: %w", l.diffID, err)
		}
	}
	return os.Rename(fresh, filepath.Join(dir, rootName))
}

// usage counts the files whose size or time differs from those in the layers.
func (copier) usage(_ context.Context, dir string, layers []tree) (int64, error) {
	return fstree.Size(filepath.Join(dir, rootName), dirsOf(layers)...)
}
