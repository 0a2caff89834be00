// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// ClearFlags removes the flags of chflags(1) or chattr(1) that keep even root from changing, renaming
// or deleting the file or directory at path. Containers can set them. It does not follow a link at
// path, and does nothing if path is missing or a mount point.
func ClearFlags(path string) error {
	dir, err := os.Open(filepath.Dir(path))
	var file *os.File
	if err == nil {
		defer dir.Close()
		file, err = openAnyKind(dir, filepath.Base(path))
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.EXDEV) || errors.Is(err, errNotRegular) {
		return nil
	}
	if err == nil {
		defer file.Close()
		_, err = clearFlags(file)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// clearFlags removes protectingFlags from an open file, and returns the flags that it had.
func clearFlags(file *os.File) (had uint32, err error) {
	had, err = fileFlags(file)
	if err != nil {
		return 0, fmt.Errorf("reading file flags: %w", err)
	}
	if had&protectingFlags == 0 {
		return had, nil
	}
	err = setFileFlags(file, had&^protectingFlags)
	if errors.Is(err, unix.EPERM) {
		return 0, fmt.Errorf("clearing file flags: %w (%s)", err, flagsPrivilege)
	}
	if err != nil {
		return 0, fmt.Errorf("clearing file flags: %w", err)
	}
	return had, nil
}

// unlinkProtected deletes a file that is no directory despite its flags. Its other names keep the
// flags, because they may be outside of the tree.
func unlinkProtected(dir *os.File, base string) error {
	file, err := openAnyKind(dir, base)
	if errors.Is(err, errNotRegular) { // it cannot have flags
		return unix.Unlinkat(int(dir.Fd()), base, 0)
	}
	if err != nil {
		return err
	}
	defer file.Close()
	had, err := clearFlags(file)
	if err != nil {
		return err
	}
	unlinkErr := unix.Unlinkat(int(dir.Fd()), base, 0)
	var st unix.Stat_t
	if err = unix.Fstat(int(file.Fd()), &st); err == nil && st.Nlink > 0 && had&protectingFlags != 0 {
		err = setFileFlags(file, had)
	}
	return errors.Join(unlinkErr, err)
}

// ResetTimes sets the times of a directory to the epoch. An earlier step of a build may have set flags on
// it, if it is a cache.
func ResetTimes(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	if _, err := clearFlags(dir); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.Chtimes(path, time.Unix(0, 0), time.Unix(0, 0))
}
