// SPDX-License-Identifier: BSD-2-Clause

package loadgen

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// client makes the requests of one run.
type client struct {
	cfg      Config
	idle     []atomic.Pointer[conn] // one slot for each connection that is kept open
	repeated atomic.Int64
}

func newClient(cfg Config) *client {
	return &client{cfg: cfg, idle: make([]atomic.Pointer[conn], cfg.KeepAlive)}
}

func (cl *client) close() {
	for i := range cl.idle {
		if c := cl.idle[i].Swap(nil); c != nil {
			c.Close()
		}
	}
}

// request makes the nth request. Its only retry is the one that Report.Repeated counts.
func (cl *client) request(n int) (body, from string, err error) {
	deadline := time.Now().Add(cl.cfg.Timeout)
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	if cl.cfg.Call != nil {
		body, err = cl.cfg.Call(ctx)
		return body, "", err
	}
	var slot *atomic.Pointer[conn]
	if len(cl.idle) > 0 {
		slot = &cl.idle[n%len(cl.idle)]
		if c := slot.Swap(nil); c != nil && c.closedByPeer() {
			c.Close()
		} else if c != nil {
			body, err = cl.exchange(c, slot, deadline)
			if !errors.As(err, new(unanswered)) || errors.Is(err, os.ErrDeadlineExceeded) {
				return body, c.LocalAddr().String(), err
			}
			cl.repeated.Add(1)
		}
	}
	c, err := cl.cfg.Dial(ctx, "tcp", cl.cfg.Addr)
	if err != nil {
		return "", "", brief("dial", err)
	}
	body, err = cl.exchange(&conn{c, bufio.NewReader(c)}, slot, deadline)
	return body, c.LocalAddr().String(), err
}

// unanswered is the error of a request that did not get the first byte of an answer.
type unanswered struct{ error }

func (u unanswered) Unwrap() error { return u.error }

// exchange sends a request and reads the answer. It then leaves c in slot, which may be nil, or
// closes it.
func (cl *client) exchange(c *conn, slot *atomic.Pointer[conn], deadline time.Time) (body string, err error) {
	reusable := false
	defer func() {
		if !reusable || !slot.CompareAndSwap(nil, c) {
			c.Close()
		}
	}()
	if err := c.SetDeadline(deadline); err != nil {
		return "", brief("dial", err)
	}
	connection := "close"
	if slot != nil {
		connection = "keep-alive"
	}
	if _, err := fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: %s\r\n\r\n", cl.cfg.Path, cl.cfg.Addr, connection); err != nil {
		return "", unanswered{brief("write", err)}
	}
	if _, err := c.in.Peek(1); err != nil {
		return "", unanswered{brief("read", err)}
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return "", brief("read", err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return "", brief("read", err)
	}
	reusable = slot != nil && !resp.Close
	if resp.StatusCode != http.StatusOK {
		return "", errors.New(resp.Status)
	}
	return strings.TrimSpace(string(data)), nil
}

// conn is a connection to the server.
type conn struct {
	net.Conn
	in *bufio.Reader
}

// closedByPeer reports whether the server has closed the idle connection.
func (c *conn) closedByPeer() bool {
	socket, ok := c.Conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return true
	}
	var peekErr error
	err = raw.Control(func(fd uintptr) { _, _, peekErr = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) })
	return err != nil || !errors.Is(peekErr, syscall.EAGAIN)
}

// brief removes the addresses from an error, so that equal failures can be
// grouped.
func brief(what string, err error) error {
	if op := new(net.OpError); errors.As(err, &op) {
		err = op.Err
	}
	return fmt.Errorf("%s: %w", what, err)
}
