// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// socketSource opens TCP sockets in the network stacks of containers.
type socketSource interface {
	socket(ctx context.Context, containerID string, family int) (fd int, err error)
	// closeSpare closes the sockets that were opened ahead.
	closeSpare(containerID string)
}

// DialInside opens a TCP connection from a container's own network stack. The host may have no other way to a
// container on a LAN: it need not have an address there, and Linux keeps a macvlan apart from its parent.
// The caller calls CloseIdle when it needs no more connections.
func (c *containers) DialInside(ctx context.Context, containerID string, to netip.AddrPort) (net.Conn, error) {
	if err := checkID("container", containerID); err != nil {
		return nil, err
	}
	family, peer := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())})
	if to.Addr().Is4() {
		family, peer = unix.AF_INET, &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	}
	fd, err := c.links.socket(ctx, containerID, family)
	if err != nil {
		return nil, fmt.Errorf("open a socket in container %s: %w", containerID, err)
	}
	return connectSocket(ctx, fd, peer)
}

// CloseIdle closes the sockets that DialInside has opened ahead, which keep a jail from going away.
func (c *containers) CloseIdle(containerID string) { c.links.closeSpare(containerID) }

// connectSocket connects a socket, and takes it over.
func connectSocket(ctx context.Context, fd int, peer unix.Sockaddr) (net.Conn, error) {
	if err := unix.SetNonblock(fd, true); err != nil {
		return nil, errors.Join(os.NewSyscallError("fcntl", err), unix.Close(fd))
	}
	outcome := unix.Connect(fd, peer)
	file := os.NewFile(uintptr(fd), "socket") //nolint:gosec // a descriptor
	defer file.Close()
	if errors.Is(outcome, unix.EINPROGRESS) {
		outcome = awaitHandshake(ctx, file)
	}
	if outcome != nil {
		return nil, os.NewSyscallError("connect", outcome)
	}
	conn, err := net.FileConn(file)
	if err == nil && conn.RemoteAddr() != nil && conn.LocalAddr().String() == conn.RemoteAddr().String() {
		// Nothing listens, and the kernel chose that very port.
		return nil, errors.Join(os.NewSyscallError("connect", unix.ECONNREFUSED), conn.Close())
	}
	return conn, err
}

// awaitHandshake returns the outcome of a connect(2) that is in progress.
func awaitHandshake(ctx context.Context, socket *os.File) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Unix(1, 0)) })() // fails only if it is closed
	var outcome error
	decided := func(descriptor uintptr) bool {
		fd := int(descriptor) //nolint:gosec // a descriptor
		_, peerErr := unix.Getpeername(fd)
		number, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
		if outcome = err; err == nil && number != 0 {
			outcome = unix.Errno(number) //nolint:gosec // an error number
		}
		return outcome != nil || peerErr == nil
	}
	if err := raw.Write(decided); err != nil {
		return err
	}
	return outcome
}
