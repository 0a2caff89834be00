// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"os"

	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
	"satld/internal/host/zfs"
)

// This file keeps names of releases 9a80fcb and 3095a71.

// BusyError means that something cannot be removed while it is mounted or in use.
type BusyError = mounttable.BusyError

// IsBusy reports whether err is a BusyError.
func IsBusy(err error) bool { return errors.As(err, new(*BusyError)) }

// CheckDataset returns an error if name cannot be the root dataset.
func CheckDataset(name string) error { return zfs.CheckRoot(name) }

// These types are those of fstree.
type (
	// Change is [fstree.Change].
	Change = fstree.Change
	// ChangeKind is [fstree.ChangeKind].
	ChangeKind = fstree.ChangeKind
	// CheckFile is [fstree.CheckFile].
	CheckFile = fstree.CheckFile
	// ExtractOptions is [fstree.ExtractOptions].
	ExtractOptions = fstree.ExtractOptions
	// FileMount is [fstree.FileMount].
	FileMount = fstree.FileMount
	// Files is [fstree.Files].
	Files = fstree.Files
	// Owner is [fstree.Owner].
	Owner = fstree.Owner
)

// The kinds of changes.
const (
	Modified = fstree.Modified
	Added    = fstree.Added
	Deleted  = fstree.Deleted
)

// CopyFiles calls fstree.CopyFiles.
func CopyFiles(ctx context.Context, from, to *os.File, names []string, check CheckFile) error {
	return fstree.CopyFiles(ctx, from, to, names, check)
}

// CopyTree calls fstree.Copy.
func CopyTree(ctx context.Context, from string, to *os.File) error { return fstree.Copy(ctx, from, to) }

// Mknodat calls fstree.Mknodat.
func Mknodat(fd int, base string, mode, major, minor uint32) error {
	return fstree.Mknodat(fd, base, mode, major, minor)
}

// MountsBelow calls mounttable.MountedBelow.
func MountsBelow(path string) ([]string, error) { return mounttable.MountedBelow(path) }

// OpenFiles calls fstree.OpenFiles.
func OpenFiles(root *os.File, readOnly bool, mounts []FileMount) (*Files, error) {
	return fstree.OpenFiles(root, readOnly, mounts)
}

// OpenRegular calls fstree.OpenRegular.
func OpenRegular(dir *os.File, base string) (*os.File, error) { return fstree.OpenRegular(dir, base) }

// ReadXattrs calls fstree.ReadXattrs.
func ReadXattrs(file *os.File) (map[string][]byte, error) { return fstree.ReadXattrs(file) }

// RemoveTree calls fstree.Remove.
func RemoveTree(path string) error { return fstree.Remove(path) }

// SharesBlocks calls fstree.SharesBlocks.
func SharesBlocks(dir string) bool { return fstree.SharesBlocks(dir) }

// TreeSize calls fstree.Size.
func TreeSize(dir string) (int64, error) { return fstree.Size(dir) }

// Vanished calls fstree.Vanished.
func Vanished(err error) bool { return fstree.Vanished(err) }

// WriteXattrs calls fstree.WriteXattrs.
func WriteXattrs(file *os.File, want map[string][]byte, strict bool) error {
	return fstree.WriteXattrs(file, want, strict)
}
