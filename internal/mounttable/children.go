// SPDX-License-Identifier: BSD-2-Clause

package mounttable

import (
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
