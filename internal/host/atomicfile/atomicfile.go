// SPDX-License-Identifier: BSD-2-Clause

// Package atomicfile replaces files in one step.
//
// A reader finds either the old content or the new one, complete, at any time, even if the
// writer is killed. After a power failure it depends on the call:
//
//	              before the call returned   after
//	Write         old, new or damaged        old, new or damaged
//	WriteDurably  old or new                 new
//
// A damaged file is empty or truncated. That happens on file systems that may write a
// file's new name to the disk before its data; on ext4 (auto_da_alloc) and ZFS the content
// is old or new. Old content is at most about half a minute old, the interval at which
// systems write data back. Write does not wait for the disk. Use it for files that are
// recreated after a reboot or are not essential; their readers must handle damaged ones.
//
// Several writers, even in different processes, may replace a file at the same time: they
// take turns, and the content of the last one stays. A writer that is stopped (SIGSTOP) or
// waits for the disk blocks the others.
//
// After an error the file is as it was and there is no temporary file, with one exception:
// if the disk fails in the last step, the file has the new content but may lose it. Errors
// name the file and wrap the system's error (ENOSPC, EROFS, or fs.ErrNotExist if there is no
// such directory).
//
// A writer that is killed leaves a temporary file next to the one that it was replacing,
// which the next writer reuses. Its name is predictable, so do not use this package in
// directories where others can create files, such as /tmp.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Write creates or replaces the file at path. The file gets exactly the permission bits of
// mode, regardless of the umask. A symbolic link at path is replaced, not its target. See
// the package documentation for what survives a power failure.
func Write(path string, data []byte, mode fs.FileMode) error {
	return replace(path, data, mode, false)
}

// WriteDurably is like Write, but returns only when the file is on the disk. It syncs twice,
// which takes milliseconds, or seconds on a busy disk.
func WriteDurably(path string, data []byte, mode fs.FileMode) error {
	return replace(path, data, mode, true)
}

// Reserve makes sure that a later call can write up to size bytes to path although the disk is
// full. It keeps the space in the temporary file. ZFS, which never overwrites data in place,
// does not guarantee it.
func Reserve(path string, size int) error {
	f, err := openTemp(TempName(path))
	if err == nil {
		// btrfs stores a file of less than a block elsewhere, and cannot overwrite it in place.
		err = errors.Join(overwriteInPlace(f), fill(f, make([]byte, max(size, blockSize)), 0o600, false), f.Close())
	}
	if err != nil {
		return fmt.Errorf("reserve space for %s: %w", path, err)
	}
	return nil
}

// blockSize is the usual size of a file system's blocks.
const blockSize = 4096

// OverwriteInPlace makes a file system that normally writes changed data to another place, which
// fails on a full disk, overwrite it in place instead. That applies to files that are created in
// dir afterwards. It works on btrfs, not on ZFS.
func OverwriteInPlace(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(overwriteInPlace(d), d.Close())
}

// TempName returns the name of the temporary file that a killed writer of path may leave,
// for code that removes the files of a directory by name.
func TempName(path string) string { return path + ".new" }

func replace(path string, data []byte, mode fs.FileMode, durably bool) error {
	f, err := openTemp(TempName(path))
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err = fill(f, data, mode, durably); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		err = errors.Join(err, os.Remove(f.Name()))
	} else if durably {
		err = SyncDir(filepath.Dir(path))
	}
	// Last, because closing the file releases its lock.
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// openTemp creates the temporary file, or opens the one that a killed writer left, and locks
// it. While it waits for the lock, another writer may have renamed the file; openTemp then
// starts again.
func openTemp(name string) (*os.File, error) {
	for {
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
		if err != nil {
			return nil, err
		}
		err = lock(f)
		if err == nil {
			var same bool
			if same, err = hasName(f, name); same {
				return f, nil
			}
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
	}
}

// lock takes an exclusive lock, which the system releases when the process ends.
func lock(f *os.File) error {
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EINTR) {
			return &fs.PathError{Op: "lock", Path: f.Name(), Err: err}
		}
	}
}

// hasName reports whether name still refers to f.
func hasName(f *os.File, name string) (bool, error) {
	opened, err := f.Stat()
	if err != nil {
		return false, err
	}
	named, err := os.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && os.SameFile(opened, named), err
}

// fill writes the content and then sets the mode: until it is complete, only its owner may
// read the file.
func fill(f *os.File, data []byte, mode fs.FileMode, durably bool) error {
	if _, err := f.Write(data); err != nil {
		return err
	}
	// Reserve or a killed writer may have left more. Truncating first would give up the
	// reserved space.
	if err := f.Truncate(int64(len(data))); err != nil {
		return err
	}
	if err := f.Chmod(mode); err != nil {
		return err
	}
	if durably {
		return f.Sync()
	}
	return nil
}

// LinkOld gives the file at path a second name, old, which keeps the content when path is
// replaced. A file that exists at old is replaced in one step. If there is no file at path,
// LinkOld does nothing. Calls for the same file must not overlap.
func LinkOld(path, old string) error {
	err := os.Remove(TempName(old))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = os.Link(path, TempName(old))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = os.Rename(TempName(old), old)
	}
	if err != nil {
		return fmt.Errorf("link %s to %s: %w", path, old, err)
	}
	return nil
}

// SyncDir writes the names in a directory to the disk. Call it after renaming a file, so that
// the new name survives a power failure.
func SyncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
