// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// protectingFlags are FS_IMMUTABLE_FL and FS_APPEND_FL (ioctl_iflags(2)).
const protectingFlags = 0x10 | 0x20

const flagsPrivilege = "this needs CAP_LINUX_IMMUTABLE"

// openAnyKind opens the entry base of dir for its flags. The error is EXDEV for a mount point, and
// errNotRegular for links and other kinds of files that have no flags.
func openAnyKind(dir *os.File, base string) (*os.File, error) {
	if err := refuseMountPoint(int(dir.Fd()), base); errors.Is(err, unix.EBUSY) {
		return nil, unix.EXDEV
	} else if err != nil {
		return nil, err
	}
	file, err := OpenRegular(dir, base)
	if !errors.Is(err, errNotRegular) {
		return file, err
	}
	fd, err := openSameDevice(int(dir.Fd()), base)
	if notDirectory(err) {
		return nil, errNotRegular
	}
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), base), nil
}

func fileFlags(file *os.File) (uint32, error) {
	flags, err := unix.IoctlGetUint32(int(file.Fd()), unix.FS_IOC_GETFLAGS)
	for _, none := range []error{unix.ENOTTY, unix.ENOTSUP, unix.ENOSYS, unix.EINVAL} { // the file system has no flags
		if errors.Is(err, none) {
			return 0, nil
		}
	}
	return flags, err
}

func setFileFlags(file *os.File, flags uint32) error {
	return unix.IoctlSetPointerInt(int(file.Fd()), unix.FS_IOC_SETFLAGS, int(flags))
}
