// SPDX-License-Identifier: BSD-2-Clause

package mounttable

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// kernelTypes are file systems without data. Most would show a jail the host's devices or processes.
var kernelTypes = []string{"devfs", "fdescfs", "procfs", "linprocfs", "linsysfs", "mqueuefs", "autofs"}

// Children returns the mounts that a recursive bind mount of dir repeats on FreeBSD, parents first. dir and
// satld's state directory are real paths.
//
// A file system cannot be unmounted while nullfs shows it, not even by force. So satld's own mounts are left
// out, except for the volumes if dir is in the state directory.
func Children(mounts []Mount, dir, state string) (children []Mount) {
	var omitted []string
	for i, m := range mounts {
		if m.On == dir || !IsBelow(dir, m.On) {
			continue
		}
		covered := Holding(mounts[i+1:], m.On) != Mount{}
		if covered || IsBelowAny(omitted, m.On) {
			continue
		}
		if slices.Contains(kernelTypes, m.Type) || isSnapshot(m) || isPrivate(m, dir, state) {
			omitted = append(omitted, m.On)
			continue
		}
		children = append(children, m)
	}
	return children
}

// isPrivate reports whether a mount is satld's, and no volume that a bind mount of dir asks for.
func isPrivate(m Mount, dir, state string) bool {
	if IsBelow(state, dir) {
		return !IsBelow(filepath.Join(state, "volumes"), m.On)
	}
	isView := strings.HasPrefix(filepath.Base(filepath.Dir(m.On)), viewPrefix)
	return IsBelow(state, m.On) || IsBelow(state, m.From) || isView
}

// IsBelowAny reports whether point is one of dirs or below one.
func IsBelowAny(dirs []string, point string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return IsBelow(dir, point) })
}

// ChildPaths returns the paths in source at which a jail gets further file systems, parents first.
func ChildPaths(table []Mount, source, state string, log *slog.Logger) (names []string, err error) {
	if source, err = filepath.EvalSymlinks(source); err != nil {
		return nil, err
	}
	children := Children(table, source, state)
	if len(children) == 0 {
		return nil, nil
	}
	err = WithoutMounts(source, func(view string) error {
		var omitted []string
		for _, child := range children {
			name := strings.TrimPrefix(child.On, source)
			if !IsBelowAny(omitted, child.On) && shouldMount(child, filepath.Join(view, name), log) {
				names = append(names, name)
			} else {
				omitted = append(omitted, child.On)
			}
		}
		return nil
	})
	return names, err
}

// shouldMount reports whether a jail gets a child. beneath shows the directory that the child covers, where jails
// of earlier releases have written.
func shouldMount(child Mount, beneath string, log *slog.Logger) bool {
	if child.Type != "nfs" { // its server may hang, and only the mount has a time limit
		if _, err := os.Stat(child.On); err != nil { // such as another user's FUSE mount
			log.Warn("bind mount leaves out an inaccessible file system", "path", child.On, "err", err)
			return false
		}
	}
	if !mayHaveData(beneath) {
		return true
	}
	if mayHaveData(child.On) {
		log.Warn("a file system in a bind mount hides files, which an earlier container may have written", "path", child.On)
		return true
	}
	log.Warn("bind mount leaves out an empty file system that hides files; move them into it", "path", child.On)
	return false
}

// mayHaveData reports whether a tree has anything but directories, or cannot be read.
func mayHaveData(dir string) bool {
	err := filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err == nil && !e.IsDir():
			return fs.ErrExist
		}
		return err
	})
	return err != nil
}
