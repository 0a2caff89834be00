// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// headerReadTimeout is how long output waits for a client that does not read the response header.
	headerReadTimeout = time.Second
	// headerHeadStart is how long it waits if the system does not report what the client has read.
	headerHeadStart = 10 * time.Millisecond
)

// awaitHeaderRead waits until the client has read the response header. docker-py reads the header through a
// buffer and the output directly from the socket, so it loses output that arrives with the header.
func (st *stream) awaitHeaderRead() {
	for time.Since(st.headerSent) < headerReadTimeout {
		unread, known := hasUnread(st.conn)
		if known && !unread || !known && time.Since(st.headerSent) > headerHeadStart {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// hasUnread reports whether the other side of a unix socket has yet to read something. Only Linux knows that.
func hasUnread(conn net.Conn) (unread, known bool) {
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return false, false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return false, false
	}
	err = raw.Control(func(fd uintptr) {
		queued, err := unix.IoctlGetInt(int(fd), unix.TIOCOUTQ)
		unread, known = queued > 0, err == nil
	})
	return unread, known && err == nil
}
