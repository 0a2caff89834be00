// SPDX-License-Identifier: BSD-2-Clause

package mounttable

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"satld/internal/host/platform"
)

// MountedBelow lists the mount points at or below path in this process's mount
// namespace. path must be absolute and free of symbolic links.
func MountedBelow(path string) ([]string, error) {
	if platform.OS == "freebsd" {
		return toolMountedBelow(path)
	}
	data, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	var found []string
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line) // the fifth is the mount point, see proc_pid_mountinfo(5)
		if len(fields) < 5 {
			continue
		}
		if point := unescape.Replace(fields[4]); IsBelow(path, point) {
			found = append(found, point)
		}
	}
	return found, nil
}

// unescape decodes a mount point of mountinfo. The kernel escapes only these four characters.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// WithoutMounts calls look with a path that shows dir without anything mounted
// in it.
func WithoutMounts(dir string, look func(view string) error) error {
	if platform.OS == "freebsd" {
		return toolWithoutMounts(dir, look)
	}
	// A detached copy of the mount, which disappears when it is closed.
	fd, err := unix.OpenTree(unix.AT_FDCWD, dir, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return fmt.Errorf("open_tree %s: %w", dir, err)
	}
	defer unix.Close(fd)
	return look(fmt.Sprintf("/proc/self/fd/%d", fd))
}

// UnmountBelow unmounts everything at or below dir, even if it is in use.
func UnmountBelow(dir string) error {
	if platform.OS == "freebsd" {
		return toolUnmountBelow(dir)
	}
	mounts, err := MountedBelow(dir)
	if err != nil {
		return err
	}
	for _, m := range slices.Backward(mounts) {
		if err := unix.Unmount(m, unix.UMOUNT_NOFOLLOW|unix.MNT_DETACH); err != nil {
			return fmt.Errorf("umount %s: %w", m, err)
		}
	}
	return nil
}
