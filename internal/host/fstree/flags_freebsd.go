// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Constants of sys/stat.h and sys/fcntl.h.
const (
	userFlags       = 0x2 | 0x4 | 0x10 | 0x1000    // uchg, uappnd, uunlnk, urdonly
	systemFlags     = 0x20000 | 0x40000 | 0x100000 // schg, sappnd, sunlnk
	protectingFlags = userFlags | systemFlags

	oPath       = 0x400000
	atEmptyPath = 0x4000
)

const flagsPrivilege = "this needs root, and a kern.securelevel below 1"

// openAnyKind opens the entry base of dir for its flags, which links, sockets and devices have too.
// The error is EXDEV for a mount point.
func openAnyKind(dir *os.File, base string) (*os.File, error) {
	fd, err := openEntrySameDevice(int(dir.Fd()), base, oPath)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), base), nil
}

func fileFlags(file *os.File) (uint32, error) {
	var st unix.Stat_t
	err := unix.Fstat(int(file.Fd()), &st)
	return st.Flags, err
}

// setFileFlags uses chflagsat(2), because fchflags(2) refuses a descriptor with O_PATH.
func setFileFlags(file *os.File, flags uint32) error {
	var empty byte
	if _, _, errno := unix.Syscall6(unix.SYS_CHFLAGSAT, file.Fd(), uintptr(unsafe.Pointer(&empty)), uintptr(flags), atEmptyPath, 0, 0); errno != 0 {
		return errno
	}
	return nil
}
