// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/unixsock"
	"satld/internal/util/loop"
)

// ErrNoShim means that no shim runs in the state directory, so the request was not performed.
var ErrNoShim = errors.New("no shim is running")

// conn is the connection of a request after the first response.
type conn struct {
	*net.UnixConn
	r    *bufio.Reader
	stop func() bool // stops the context of the request from closing the connection
}

func (c *conn) Close() error {
	c.stop()
	return c.UnixConn.Close()
}

// do sends a request that has a single response.
func (c *Client) do(ctx context.Context, req request) (response, error) {
	cn, resp, err := c.call(ctx, req)
	if err == nil {
		cn.Close()
	}
	return resp, err
}

// open is call for a connection that outlives ctx.
func (c *Client) open(ctx context.Context, req request, files ...*os.File) (*conn, response, error) {
	cn, resp, err := c.call(ctx, req, files...)
	if err == nil && !cn.stop() { // ctx was done just now
		cn.Close()
		return nil, resp, ctx.Err()
	}
	return cn, resp, err
}

// call sends a request and returns its first response.
func (c *Client) call(ctx context.Context, req request, files ...*os.File) (*conn, response, error) {
	req.V = Version
	why, lost := c.Unavailable()
	always := req.Op == opHello || req.Op == opEvents // these detect that the shim responds again
	if why != nil && !always {
		return nil, response{}, fmt.Errorf("ask the shim for %s: %w", req.Op, why)
	}
	nc, err := unixsock.Dial(ctx, string(c.dir), c.generation.socketName())
	if errors.Is(err, syscall.EAGAIN) { // the shim's queue of connections is full
		return nil, response{}, fmt.Errorf("ask the shim for %s: %w: %w", req.Op, notResponding(0), err)
	}
	if err != nil {
		return nil, response{}, fmt.Errorf("%w: %w", ErrNoShim, err)
	}
	cn := &conn{UnixConn: nc, r: bufio.NewReader(nc)}
	cn.stop = context.AfterFunc(ctx, func() { _ = nc.SetDeadline(longAgo) })
	stopWaiting := func() (abandoned bool) { return false }
	if !always {
		late := time.AfterFunc(lateAfter, func() { loop.Nudge(c.availability.checkNow) })
		defer late.Stop()
		stopWaiting = abandonWhen(nc, lost)
	}
	resp, err := exchange(nc, cn.r, req, files)
	abandoned := stopWaiting()
	if ctx.Err() != nil {
		_ = nc.SetDeadline(longAgo) // stopWaiting may have removed the deadline
	}
	if err != nil {
		cn.Close()
		if ctx.Err() != nil {
			err = ctx.Err()
		} else if why, _ := c.Unavailable(); abandoned && why != nil {
			err = why
		}
		return nil, response{}, fmt.Errorf("ask the shim for %s: %w", req.Op, err)
	}
	if resp.Error != "" {
		cn.Close()
		return nil, resp, &Error{Kind: resp.Kind, Text: resp.Error}
	}
	return cn, resp, nil
}

// longAgo is a deadline that ends all reads and writes at once.
var longAgo = time.Unix(1, 0)

// abandonWhen ends reads and writes on a connection when lost is closed. stop cancels that,
// and reports whether it has happened.
func abandonWhen(nc net.Conn, lost <-chan struct{}) (stop func() (abandoned bool)) {
	over, abandoned := make(chan struct{}), false
	done := loop.Go(func() {
		select {
		case <-lost:
			abandoned = true
			_ = nc.SetDeadline(longAgo)
		case <-over:
		}
	})
	return func() bool {
		close(over)
		<-done
		if abandoned {
			_ = nc.SetDeadline(time.Time{}) // the response may have come just before
		}
		return abandoned
	}
}

// exchange sends a request with files and reads the response.
func exchange(nc *net.UnixConn, r *bufio.Reader, req request, files []*os.File) (resp response, err error) {
	b, err := json.Marshal(req)
	if err != nil {
		return resp, err
	}
	b = append(b, '\n')
	if len(files) > 0 {
		fds := make([]int, len(files))
		for i, f := range files {
			fds[i] = int(f.Fd())
		}
		n, _, err := nc.WriteMsgUnix(b, unix.UnixRights(fds...), nil)
		if err != nil {
			return resp, err
		}
		b = b[n:]
	}
	// Even an empty write would fail if the shim has answered and closed the
	// connection already, as it has after a short exec.
	if len(b) > 0 {
		if _, err := nc.Write(b); err != nil {
			return resp, err
		}
	}
	line, err := r.ReadBytes('\n')
	if err != nil {
		return resp, err
	}
	return resp, json.Unmarshal(line, &resp)
}
