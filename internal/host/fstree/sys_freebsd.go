// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// setOpaque belongs to the overlay format, which FreeBSD does not have.
func setOpaque(*os.File) error { return unix.ENOTSUP }

// isOpaque returns false: in the plain format a file marks opaque directories.
func isOpaque(string) bool { return false }

func clearOpaque(string) error { return nil }

// setXattrAt sets an extended attribute of the file or directory base in the
// directory fd. It follows no link, and skips other kinds of files, and namespaces that FreeBSD
// does not have, such as Linux's security.
func setXattrAt(fd int, base, attr string, value []byte) error {
	if !strings.HasPrefix(attr, "user.") {
		return nil
	}
	var st unix.Stat_t
	if err := unix.Fstatat(fd, base, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	if kind := st.Mode & unix.S_IFMT; kind != unix.S_IFREG && kind != unix.S_IFDIR {
		return nil
	}
	file, err := unix.Openat(fd, base, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(file)
	err = unix.Fsetxattr(file, attr, value, 0)
	if errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EPERM) {
		return nil
	}
	return err
}

// chmodNoFollow changes the mode of the file base in the directory fd, but not that of
// a link's target.
func chmodNoFollow(fd int, base string, mode uint32) error {
	return unix.Fchmodat(fd, base, mode, unix.AT_SYMLINK_NOFOLLOW)
}

// refuseMountPoint does nothing: the kernel deletes no mount point.
func refuseMountPoint(int, string) error { return nil }

// OpenRegular opens a regular file to read it, and follows no link.
func OpenRegular(dir *os.File, base string) (*os.File, error) {
	fd, err := unix.Openat(int(dir.Fd()), base, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), base)
	if st, err := file.Stat(); err != nil || !st.Mode().IsRegular() {
		return nil, errors.Join(err, errNotRegular, file.Close())
	}
	return file, nil
}

// listXattrs lists the extended attributes that copies of files get: those of users. Others belong to the system.
func listXattrs(fd int, list []byte) (int, error) {
	return unix.FlistxattrNS(fd, unix.EXTATTR_NAMESPACE_USER, list)
}

// HasUntimedXattrs reports whether a file has extended attributes that can change without a new ctime,
// as they do on ZFS. An error counts as none: the caller meets it again when it reads the file.
func HasUntimedXattrs(path string) bool {
	n, err := unix.LlistxattrNS(path, unix.EXTATTR_NAMESPACE_USER, nil)
	return err == nil && n > 0
}

// xattrNames parses the list of listXattrs. Each name follows its length and lacks its namespace (extattr(2)).
func xattrNames(list []byte) (names []string) {
	for len(list) > 0 && int(list[0]) < len(list) {
		end := 1 + int(list[0])
		names, list = append(names, "user."+string(list[1:end])), list[end:]
	}
	return names
}

var errNoXattr = unix.ENOATTR

// cloneFile fails: FreeBSD does not share blocks between files.
func cloneFile(dst, src *os.File) error { return unix.ENOTSUP }

// Mknodat creates a device or a FIFO (kern_mknodat calls kern_mkfifoat).
func Mknodat(fd int, base string, mode, major, minor uint32) error {
	if mode&unix.S_IFMT == unix.S_IFIFO { // it refuses a device number, and stat(2) may report one
		major, minor = 0, 0
	}
	return unix.Mknodat(fd, base, mode, unix.Mkdev(major, minor))
}

// openSameDevice compares device numbers: on FreeBSD every mount has its own,
// including nullfs.
func openSameDevice(fd int, base string) (int, error) { return openDirSameDevice(fd, base) }
