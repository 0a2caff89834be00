// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Other packages that store trees of files, such as volumes, use these functions too.

// CopyTree copies everything in the directory from, which nothing changes meanwhile, and its own
// attributes to the directory to. See CopyFiles.
func CopyTree(ctx context.Context, from string, to *os.File) error {
	var names []string
	err := filepath.WalkDir(from, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(from, path)
		names = append(names, name)
		return errors.Join(err, ctx.Err())
	})
	if err != nil {
		return err
	}
	dir, err := os.Open(from)
	if err != nil {
		return err
	}
	defer dir.Close()
	return CopyFiles(ctx, dir, to, names, nil)
}

// RemoveTree deletes path and everything below it, but never crosses a mount point. If
// anything is mounted at or below path, it deletes nothing and returns an
// errdefs.ErrFailedPrecondition. File flags are cleared. A missing path is not an error. path must
// be absolute and clean.
func RemoveTree(path string) error { return removeTree(path) }

// TreeSize returns the bytes of the regular files below dir, each inode once.
func TreeSize(dir string) (int64, error) { return treeSize(filepath.Clean(dir), nil) }

// MountsBelow lists the mount points at or below path, which must be absolute and free of
// symbolic links.
func MountsBelow(path string) ([]string, error) { return mountsBelow(path) }
