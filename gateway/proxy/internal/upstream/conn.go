// SPDX-License-Identifier: BSD-2-Clause

package upstream

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// maxHeader bounds the header of a response, in bytes.
const maxHeader = 1 << 20

var errLongHeader = fmt.Errorf("the header of the response is longer than %d bytes", maxHeader)

// conn is a connection to a task. One request uses it at a time.
type conn struct {
	net.Conn
	task *Task
	in   *bufio.Reader
	out  *bufio.Writer

	headerLeft int // bytes that may still be read; negative within a body
	idleSince  time.Time
	recallable atomic.Bool // its request has no response yet, and may go to another task

	raw      syscall.RawConn // nil in a simulation
	peek     func(fd uintptr)
	peekedAt error
}

func newConn(t *Task, socket net.Conn) *conn {
	c := &conn{Conn: socket, task: t, out: bufio.NewWriter(socket), headerLeft: -1}
	c.in = bufio.NewReader(c)
	if s, ok := socket.(syscall.Conn); ok {
		c.raw, _ = s.SyscallConn() // it fails only for a closed socket, and so does its first use
	}
	var one [1]byte
	c.peek = func(fd uintptr) { _, _, c.peekedAt = unix.Recvfrom(int(fd), one[:], unix.MSG_PEEK|unix.MSG_DONTWAIT) }
	return c
}

// Read implements io.Reader.
func (c *conn) Read(p []byte) (int, error) {
	if c.headerLeft < 0 {
		return c.Conn.Read(p)
	}
	if c.headerLeft == 0 {
		return 0, errLongHeader
	}
	n, err := c.Conn.Read(p[:min(len(p), c.headerLeft)])
	c.headerLeft -= n
	return n, err
}

// Close implements io.Closer.
func (c *conn) Close() error {
	c.task.forget(c)
	return c.Conn.Close()
}

func (c *conn) abort() { _ = c.Close() } // the only error is that it is closed already

// quiet reports whether the task has neither closed an idle connection, nor sent what the next client would take for its response.
func (c *conn) quiet() bool {
	if c.in.Buffered() > 0 {
		return false
	}
	return c.raw == nil || c.raw.Control(c.peek) == nil && errors.Is(c.peekedAt, unix.EAGAIN)
}

// tunnel is the connection after a switch of protocols, such as to WebSocket.
type tunnel struct{ *conn }

// Read implements io.Reader.
func (t tunnel) Read(p []byte) (int, error) { return t.in.Read(p) }

// CloseWrite passes on the end of the client's data.
func (t tunnel) CloseWrite() error {
	if half, ok := t.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return t.Close()
}
