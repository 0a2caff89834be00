// SPDX-License-Identifier: BSD-2-Clause

package atomicfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// overwriteInPlace disables btrfs's copy-on-write for an empty file, or for files that are created
// in a directory. Other file systems do not have it, or not by default.
func overwriteInPlace(f *os.File) error {
	const noCOW = 0x00800000 // FS_NOCOW_FL of linux/fs.h
	var st unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &st); err != nil {
		return &os.PathError{Op: "statfs", Path: f.Name(), Err: err}
	}
	if st.Type != unix.BTRFS_SUPER_MAGIC {
		return nil
	}
	flags, err := unix.IoctlGetInt(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	if err == nil && flags&noCOW == 0 {
		err = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, flags|noCOW)
	}
	if err != nil {
		return &os.PathError{Op: "disable copy-on-write", Path: f.Name(), Err: err}
	}
	return nil
}
