// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"satld/internal/host/mounttable"
	"satld/internal/util/fault"
)

// Remove deletes path and everything below it, but never crosses a mount
// point. If anything is mounted at or below path, it deletes nothing and returns a
// mounttable.BusyError with a list. While deleting, it does not enter a directory on another
// device or, on Linux, behind any mount, including bind mounts of the same device.
// Symbolic links are deleted, not followed. File flags such as schg are cleared. A
// missing path is not an error.
//
// path must be absolute, clean and at least two levels deep, so that an empty
// name passed by mistake cannot mean the working directory.
func Remove(path string) error {
	if filepath.Clean(path) != path {
		return errUnsafe(path)
	}
	return RemoveIn(filepath.Dir(path), filepath.Base(path))
}

// RemoveIn is Remove for some entries of a directory. It lists the mounts, which include those of
// all containers, only once.
func RemoveIn(dir string, names ...string) error {
	for _, name := range names {
		if path := dir + "/" + name; !filepath.IsAbs(dir) || filepath.Clean(path) != path || filepath.Base(path) != name {
			return errUnsafe(filepath.Join(dir, name))
		}
	}
	parent, err := filepath.EvalSymlinks(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("deleting in %s: %w", dir, err)
	}
	all, err := mounttable.MountedBelow(parent)
	if err != nil {
		return fmt.Errorf("deleting in %s: listing mounts: %w", parent, err)
	}
	for _, name := range names {
		path := filepath.Join(parent, name)
		if mounts := slices.DeleteFunc(slices.Clone(all), func(m string) bool { return !mounttable.IsBelow(path, m) }); len(mounts) > 0 {
			return errMounted(path, mounts)
		}
	}
	d, err := os.Open(parent)
	if err != nil {
		return fmt.Errorf("deleting in %s: %w", parent, err)
	}
	defer d.Close()
	for _, name := range names {
		if err := removeEntry(d, name, overrideFlags); err != nil {
			return err
		}
	}
	return nil
}

func errUnsafe(path string) error {
	return fault.Invalid("refusing to delete %q: not an absolute, clean path below a directory other than /", path)
}

func errMounted(path string, mounts []string) error {
	return &mounttable.BusyError{What: path, Mounts: mounts}
}

// flagPolicy is what a deletion does with files whose flags forbid it.
type flagPolicy bool

const (
	respectFlags  flagPolicy = false // for files that a container still uses, which may be the host's
	overrideFlags flagPolicy = true
)

// removeAt deletes the entry base of parent, unless file flags forbid that.
func removeAt(parent *os.File, base string) error { return removeEntry(parent, base, respectFlags) }

// removeEntry deletes the entry base of parent.
func removeEntry(parent *os.File, base string, flags flagPolicy) error {
	fd := int(parent.Fd())
	path := filepath.Join(parent.Name(), base)
	err := unix.Unlinkat(fd, base, 0)
	switch {
	case err == nil || errors.Is(err, unix.ENOENT):
		return nil
	case errors.Is(err, unix.EBUSY):
		return errMounted(path, []string{path})
	case !errors.Is(err, unix.EISDIR) && !errors.Is(err, unix.EPERM): // Linux; POSIX
		return fmt.Errorf("deleting %s: %w", path, err)
	}
	dir, openErr := openSameDevice(fd, base)
	switch {
	case errors.Is(openErr, unix.EXDEV):
		return errMounted(path, []string{path})
	case notDirectory(openErr):
		if flags == overrideFlags {
			if err = unlinkProtected(parent, base); err == nil {
				return nil
			}
		}
		return fmt.Errorf("deleting %s: %w", path, err)
	case openErr != nil:
		return fmt.Errorf("deleting %s: %w", path, openErr)
	}
	d := os.NewFile(uintptr(dir), path)
	defer d.Close()
	if flags == overrideFlags {
		if _, err := clearFlags(d); err != nil {
			return fmt.Errorf("deleting %s: %w", path, err)
		}
	}
	if err := removeEntries(d, flags); err != nil {
		return err
	}
	err = unix.Unlinkat(fd, base, unix.AT_REMOVEDIR)
	if errors.Is(err, unix.EBUSY) {
		return errMounted(path, []string{path})
	}
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("deleting %s: %w", path, err)
	}
	return nil
}

// removeEntries empties the directory d.
func removeEntries(d *os.File, flags flagPolicy) error {
	for {
		names, err := d.Readdirnames(1024)
		for _, name := range names {
			if err := removeEntry(d, name, flags); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("deleting %s: %w", d.Name(), err)
		}
		// Entries disappeared while the directory was read: start again.
		if _, err := d.Seek(0, io.SeekStart); err != nil {
			return fmt.Errorf("deleting %s: %w", d.Name(), err)
		}
	}
}

// openDirSameDevice opens the directory base in fd, or returns EXDEV if it is
// on another device.
func openDirSameDevice(fd int, base string) (int, error) {
	return openEntrySameDevice(fd, base, unix.O_RDONLY|unix.O_DIRECTORY)
}

// openEntrySameDevice is like openDirSameDevice for any entry that flags can open. It follows no link.
func openEntrySameDevice(fd int, base string, flags int) (int, error) {
	entry, err := unix.Openat(fd, base, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1, err
	}
	var outer, inner unix.Stat_t
	err = errors.Join(unix.Fstat(fd, &outer), unix.Fstat(entry, &inner))
	if err == nil && outer.Dev != inner.Dev {
		err = unix.EXDEV
	}
	if err != nil {
		unix.Close(entry)
		return -1, err
	}
	return entry, nil
}
