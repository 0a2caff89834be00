// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"satld/internal/util/loop"
)

// maxRequest is the longest request that the shim accepts, in bytes. A command line
// can be long.
const maxRequest = 4 << 20

// readRequest reads a line, the data after it, and the files sent with it.
func readRequest(cn *net.UnixConn) (line, rest []byte, files []*os.File, err error) {
	var all []byte
	buf := make([]byte, 4096)
	for len(all) < maxRequest {
		n, more, err := readFiles(cn, buf)
		files = append(files, more...)
		if err != nil {
			return nil, nil, files, err
		}
		if n == 0 {
			return nil, nil, files, io.ErrUnexpectedEOF
		}
		all = append(all, buf[:n]...)
		if i := bytes.IndexByte(all, '\n'); i >= 0 {
			return all[:i], all[i+1:], files, nil
		}
	}
	return nil, nil, files, errors.New("the request is too long")
}

// readFiles reads once. It returns the number of bytes and the files sent with them, which it
// makes non-blocking.
func readFiles(cn *net.UnixConn, buf []byte) (n int, files []*os.File, err error) {
	oob := make([]byte, unix.CmsgSpace(4*8))
	n, on, _, _, err := cn.ReadMsgUnix(buf, oob)
	if err != nil || on == 0 {
		return n, nil, err
	}
	msgs, err := unix.ParseSocketControlMessage(oob[:on])
	if err != nil {
		return n, nil, err
	}
	for i := range msgs {
		fds, err := unix.ParseUnixRights(&msgs[i])
		if err != nil {
			continue
		}
		for _, fd := range fds {
			unix.CloseOnExec(fd)
			_ = unix.SetNonblock(fd, true)
			files = append(files, os.NewFile(uintptr(fd), "received"))
		}
	}
	return n, files, nil
}

func closeAll(files []*os.File) {
	for _, f := range files {
		f.Close() // harmless if nil
	}
}

// closedByClient reports whether the client has already closed the connection. A client
// abandons requests while the shim is stopped, and the request may be out of date.
func closedByClient(cn *net.UnixConn) (closed bool) {
	err := withDescriptor(cn, func(fd int) {
		n, _, err := unix.Recvfrom(fd, make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
		closed = n == 0 && err == nil
	})
	return closed || err != nil
}

// withDescriptor calls use with the descriptor of a file or socket, unless that is closed.
func withDescriptor(c syscall.Conn, use func(fd int)) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) { use(int(fd)) })
}

// awaitClose returns a channel that is closed when the client closes the connection.
func awaitClose(cn net.Conn) <-chan struct{} {
	return loop.Go(func() { _, _ = io.Copy(io.Discard, cn) })
}
