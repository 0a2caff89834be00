// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Node is what a copy of a file gets besides its content.
type Node struct {
	Mode     uint32 // as in stat(2), with the kind
	UID, GID uint32
	Times    [2]unix.Timespec // of access and modification
	Device   [2]uint32        // major and minor
	Target   string           // of a symbolic link
}

func nodeOf(st *unix.Stat_t) Node {
	dev := uint64(st.Rdev)
	return Node{
		Mode: uint32(st.Mode), UID: st.Uid, GID: st.Gid, Times: [2]unix.Timespec{st.Mtim, st.Mtim},
		Device: [2]uint32{unix.Major(dev), unix.Minor(dev)},
	}
}

// Create creates a symbolic link, a device or a FIFO as base in dir.
func (n Node) Create(dir *os.File, base string) (err error) {
	fd, kind := int(dir.Fd()), n.Mode&unix.S_IFMT
	if kind == unix.S_IFLNK {
		err = unix.Symlinkat(n.Target, fd, base)
	} else {
		err = Mknodat(fd, base, kind|0o600, n.Device[0], n.Device[1])
	}
	if err == nil {
		err = unix.Fchownat(fd, base, int(n.UID), int(n.GID), unix.AT_SYMLINK_NOFOLLOW)
	}
	if err == nil && kind != unix.S_IFLNK {
		err = chmodNoFollow(fd, base, n.Mode&0o7777)
	}
	if err == nil {
		err = unix.UtimesNanoAt(fd, base, n.Times[:], unix.AT_SYMLINK_NOFOLLOW)
	}
	return err
}

// Set sets the attributes of an open file or directory, which is called base in dir, in an order in which none
// undoes another. xattrs sets the extended ones.
func (n Node) Set(file, dir *os.File, base string, xattrs func() error) error {
	err := unix.Fchown(int(file.Fd()), int(n.UID), int(n.GID))
	if err == nil {
		err = unix.Fchmod(int(file.Fd()), n.Mode&0o7777)
	}
	if err == nil {
		err = xattrs()
	}
	if err == nil {
		err = unix.UtimesNanoAt(int(dir.Fd()), base, n.Times[:], unix.AT_SYMLINK_NOFOLLOW)
	}
	if err != nil {
		return fmt.Errorf("set attributes of %s: %w", file.Name(), err)
	}
	return nil
}

// Readlink returns the target of the symbolic link base in dir. The error is ENOENT if it is no longer a link.
func Readlink(dir *os.File, base string) (string, error) {
	buf := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(int(dir.Fd()), base, buf)
	if errors.Is(err, unix.EINVAL) {
		err = unix.ENOENT
	}
	return string(buf[:max(n, 0)]), err
}

// createFile creates the regular file base in the directory fd, where nothing has that name.
func createFile(fd int, base string) (*os.File, error) {
	file, err := unix.Openat(fd, base, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(file), base), nil
}
