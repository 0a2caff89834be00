// SPDX-License-Identifier: BSD-2-Clause

package unixsock

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Short returns the path of name in dir for a runtime's command line. It need not be short,
// because ocijail accepts any length.
func Short(dir, name string) (*os.File, string, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, "", err
	}
	return f, filepath.Join(dir, name), nil
}

// Listen listens on the socket name in dir. A socket address is limited to 103 bytes.
// bindat(2) takes a name relative to a directory, so the path of dir can be longer.
func Listen(dir, name string) (*net.UnixListener, error) {
	f, fd, err := socketAt(dir, name, unix.SYS_BINDAT)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file := os.NewFile(uintptr(fd), filepath.Join(dir, name))
	defer file.Close()
	if err := unix.Listen(fd, 128); err != nil {
		return nil, fmt.Errorf("listen on %s: %w", file.Name(), err)
	}
	l, err := net.FileListener(file)
	if err != nil {
		return nil, err
	}
	return l.(*net.UnixListener), nil
}

// Dial connects to the socket name in dir. It never waits.
func Dial(_ context.Context, dir, name string) (*net.UnixConn, error) {
	f, fd, err := socketAt(dir, name, unix.SYS_CONNECTAT)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file := os.NewFile(uintptr(fd), filepath.Join(dir, name))
	defer file.Close()
	cn, err := net.FileConn(file)
	if err != nil {
		return nil, err
	}
	return cn.(*net.UnixConn), nil
}

// socketAt creates a socket, and binds or connects it with bindat(2) or connectat(2).
func socketAt(dir, name string, call uintptr) (dirFile *os.File, fd int, err error) {
	if dirFile, err = os.Open(dir); err != nil {
		return nil, -1, err
	}
	defer func() {
		if err != nil {
			dirFile.Close()
		}
	}()
	fd, err = unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, -1, fmt.Errorf("socket: %w", err)
	}
	var addr unix.RawSockaddrUnix
	if len(name) >= len(addr.Path) {
		unix.Close(fd)
		return nil, -1, fmt.Errorf("socket name %s: %w", name, unix.ENAMETOOLONG)
	}
	addr.Family = unix.AF_UNIX
	addr.Len = uint8(unsafe.Offsetof(addr.Path)) + uint8(len(name)) + 1
	for i := range len(name) {
		addr.Path[i] = int8(name[i])
	}
	for {
		_, _, errno := unix.Syscall6(call, dirFile.Fd(), uintptr(fd), uintptr(unsafe.Pointer(&addr)), uintptr(addr.Len), 0, 0)
		if errno == unix.EINTR {
			continue
		}
		if errno != 0 {
			unix.Close(fd)
			return nil, -1, &os.PathError{Op: "bind or connect", Path: filepath.Join(dir, name), Err: errno}
		}
		return dirFile, fd, nil
	}
}

// PeerPid returns 0, because xucred(4) in golang.org/x/sys lacks the pid.
func PeerPid(*net.UnixConn) int { return 0 }
