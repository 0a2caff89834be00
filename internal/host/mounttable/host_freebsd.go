// SPDX-License-Identifier: BSD-2-Clause

package mounttable

// MountedBelow lists the mount points at or below path, which must be absolute and free of symbolic links.
func MountedBelow(path string) ([]string, error) { return toolMountedBelow(path) }

// UnmountBelow unmounts everything at or below dir, even if it is in use.
func UnmountBelow(dir string) error { return toolUnmountBelow(dir) }

// WithoutMounts calls look with a path that shows dir without anything mounted in it.
func WithoutMounts(dir string, look func(view string) error) error {
	return toolWithoutMounts(dir, look)
}
