// SPDX-License-Identifier: BSD-2-Clause

package unixsock

import (
	"context"
	"fmt"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// Short returns a path to name in dir that fits into a socket address (108 bytes), however
// long the path of dir is. All processes can use it until the file is closed.
func Short(dir, name string) (*os.File, string, error) {
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, "", &os.PathError{Op: "open", Path: dir, Err: err}
	}
	return os.NewFile(uintptr(fd), dir), fmt.Sprintf("/proc/%d/fd/%d/%s", os.Getpid(), fd, name), nil
}

// Listen listens on the socket name in dir.
func Listen(dir, name string) (*net.UnixListener, error) {
	f, path, err := Short(dir, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
}

// Dial connects to the socket name in dir.
func Dial(ctx context.Context, dir, name string) (*net.UnixConn, error) {
	f, path, err := Short(dir, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	cn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	return cn.(*net.UnixConn), nil
}

// PeerPid returns the pid of the listening process, or 0 if it is unknown.
func PeerPid(c *net.UnixConn) (pid int) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) {
		if cred, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			pid = int(cred.Pid)
		}
	})
	return pid
}
