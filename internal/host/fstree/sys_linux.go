// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// OpaqueAttr marks a directory that hides those below it (Linux,
// filesystems/overlayfs.rst, "whiteouts and opaque directories").
const OpaqueAttr = "trusted.overlay.opaque"

func setOpaque(dir *os.File) error { return unix.Fsetxattr(int(dir.Fd()), OpaqueAttr, []byte{'y'}, 0) }

// isOpaque reports whether a directory hides those below it.
func isOpaque(dir string) bool {
	value := make([]byte, 1)
	n, err := unix.Lgetxattr(dir, OpaqueAttr, value)
	return err == nil && n == 1 && value[0] == 'y'
}

// clearOpaque makes a directory show those below it again.
func clearOpaque(dir string) error {
	if err := unix.Lremovexattr(dir, OpaqueAttr); err != nil && !errors.Is(err, errNoXattr) {
		return err
	}
	return nil
}

// setXattrAt sets an extended attribute of the file base in the directory fd, and
// follows no link. Like Docker, it ignores that a file system has none.
func setXattrAt(fd int, base, attr string, value []byte) error {
	err := unix.Lsetxattr(fmt.Sprintf("/proc/self/fd/%d/%s", fd, base), attr, value, 0)
	if errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EPERM) {
		return nil
	}
	return err
}

// chmodNoFollow changes the mode of the file base in the directory fd, but not that of
// a link's target.
func chmodNoFollow(fd int, base string, mode uint32) error {
	err := unix.Fchmodat(fd, base, mode, unix.AT_SYMLINK_NOFOLLOW)
	if !errors.Is(err, unix.EOPNOTSUPP) {
		return err
	}
	// Before Linux 6.6.
	file, err := unix.Openat(fd, base, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(file)
	return unix.Chmod(fmt.Sprintf("/proc/self/fd/%d", file), mode) // fails for a link
}

// refuseMountPoint returns EBUSY if something is mounted at the file base of the
// directory fd. In another mount namespace, as that of a container, Linux would delete
// the mount point with its mount.
func refuseMountPoint(fd int, base string) error {
	file, err := unix.Openat2(fd, base, &unix.OpenHow{
		Flags: unix.O_PATH | unix.O_NOFOLLOW | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_XDEV,
	})
	switch {
	case errors.Is(err, unix.EXDEV):
		return unix.EBUSY
	case errors.Is(err, unix.ENOSYS): // before Linux 5.6
		return nil
	case err != nil:
		return err
	}
	return unix.Close(file)
}

// OpenRegular opens a regular file to read it, and follows no link. A container may
// replace the file by a device at any moment, and opening some devices has effects. So
// it checks the file before it opens it.
func OpenRegular(dir *os.File, base string) (*os.File, error) {
	fd, err := unix.Openat(int(dir.Fd()), base, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return nil, err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil, errNotRegular
	}
	return os.Open(fmt.Sprintf("/proc/self/fd/%d", fd))
}

// listXattrs lists the extended attributes of all namespaces.
func listXattrs(fd int, list []byte) (int, error) { return unix.Flistxattr(fd, list) }

// HasUntimedXattrs returns false: on Linux, a change of extended attributes sets the ctime.
func HasUntimedXattrs(string) bool { return false }

// xattrNames parses the list of listXattrs.
func xattrNames(list []byte) []string {
	return strings.FieldsFunc(string(list), func(r rune) bool { return r == 0 })
}

var errNoXattr = unix.ENODATA

// cloneFile makes dst share the blocks of src.
func cloneFile(dst, src *os.File) error { return unix.IoctlFileClone(int(dst.Fd()), int(src.Fd())) }

// Mknodat creates a device or a FIFO.
func Mknodat(fd int, base string, mode, major, minor uint32) error {
	return unix.Mknodat(fd, base, mode, int(unix.Mkdev(major, minor)))
}

// openSameDevice opens the directory base in fd. It returns EXDEV instead of
// crossing a mount point, including a bind mount of the same device.
func openSameDevice(fd int, base string) (int, error) {
	dir, err := unix.Openat2(fd, base, &unix.OpenHow{
		Flags:   unix.O_RDONLY | unix.O_DIRECTORY | unix.O_NOFOLLOW | unix.O_CLOEXEC,
		Resolve: unix.RESOLVE_NO_XDEV | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_BENEATH,
	})
	if errors.Is(err, unix.ENOSYS) { // before Linux 5.6
		return openDirSameDevice(fd, base)
	}
	return dir, err
}
