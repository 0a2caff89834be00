// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"satld/internal/host/unixsock"
	"satld/internal/util/loop"
	"satld/jail/syslog"
)

// Client sends requests to the shim of a state directory, each on its own connection. Requests
// fail at once while the shim does not respond (see Watch).
type Client struct {
	dir          Dir
	generation   Generation
	timeout      time.Duration
	availability availability
}

// NewClient returns a client for the shim of one generation. The shim counts as not responding if it does not
// answer Hello within timeout; 0 means DefaultTimeout.
func NewClient(dir Dir, g Generation, timeout time.Duration) *Client {
	c := &Client{dir: dir, generation: g, timeout: cmp.Or(timeout, DefaultTimeout)}
	c.availability.init()
	return c
}

// Hello returns the pid of the running shim and how many containers it holds. The error is
// ErrNotResponding if that takes longer than the client's timeout.
func (c *Client) Hello(ctx context.Context) (pid, containers int, err error) {
	soon, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	resp, err := c.do(soon, request{Op: opHello})
	if err != nil && soon.Err() != nil && ctx.Err() == nil {
		err = notResponding(c.peer())
	}
	return resp.Pid, resp.Containers, err
}

// peer returns the shim's pid without a request, or 0 if it is unknown.
func (c *Client) peer() int {
	cn, err := unixsock.Dial(context.Background(), string(c.dir), c.generation.socketName())
	if err != nil {
		return 0
	}
	defer cn.Close()
	return unixsock.PeerPid(cn)
}

// Create creates a container and returns its first process's pid.
func (c *Client) Create(ctx context.Context, id string, req CreateRequest) (int, error) {
	resp, err := c.do(ctx, request{Op: opCreate, ID: id, Create: &req})
	return resp.Pid, err
}

// Start starts a created container and returns the time. If the container was already started,
// it only returns that time.
func (c *Client) Start(ctx context.Context, id string, req StartRequest) (time.Time, error) {
	resp, err := c.do(ctx, request{Op: opStart, ID: id, Start: &req})
	return resp.At, err
}

// Forward makes the shim send a container's output to a syslog server as well.
func (c *Client) Forward(ctx context.Context, id string, to syslog.Destination) error {
	_, err := c.do(ctx, request{Op: opForward, ID: id, Forward: &to})
	return err
}

// Resize sets the size of a container's terminal.
func (c *Client) Resize(ctx context.Context, id string, width, height uint16) error {
	_, err := c.do(ctx, request{Op: opResize, ID: id, Width: width, Height: height})
	return err
}

// AwaitCreate waits until no create of the container is in progress.
func (c *Client) AwaitCreate(ctx context.Context, id string) error {
	_, err := c.do(ctx, request{Op: opAwaitCreate, ID: id})
	return err
}

// Forget makes the shim release a deleted container. The container's log is then complete.
func (c *Client) Forget(ctx context.Context, id string) error {
	_, err := c.do(ctx, request{Op: opForget, ID: id})
	return err
}

// RestoreRecords makes the shim write missing and damaged records of its containers again.
func (c *Client) RestoreRecords(ctx context.Context) error {
	_, err := c.do(ctx, request{Op: opRecord})
	return err
}

// Adopt makes the shim take over the containers of other shims that have ended.
func (c *Client) Adopt(ctx context.Context) error {
	_, err := c.do(ctx, request{Op: opAdopt})
	return err
}

// Quit ends the shim. If it holds a container, it continues, and busy is true.
func (c *Client) Quit(ctx context.Context) (busy bool, err error) {
	resp, err := c.do(ctx, request{Op: opQuit})
	return resp.Busy, err
}

// Events calls changed with a container's ID when its first process has ended, and again when
// its exit is recorded. It calls ready once, before the first event, and returns when the shim
// ends or ctx is done.
func (c *Client) Events(ctx context.Context, ready func(), changed func(id string)) error {
	cn, _, err := c.call(ctx, request{Op: opEvents})
	if err != nil {
		return err
	}
	defer cn.Close()
	ready()
	for {
		line, err := cn.r.ReadString('\n')
		if err != nil {
			return fmt.Errorf("read events of the shim: %w", err)
		}
		changed(strings.TrimSuffix(line, "\n"))
	}
}

// Follow returns a channel that receives a value when the container has new output. It is
// closed when the log is complete, the shim ends or ctx is done. If the log is already
// complete, or the shim does not hold the container, held is false and there is no channel.
//
// If reads is not 0, it is the segment of the log that the caller reads first. The log then keeps
// what the caller has not read, and the caller must report each later segment with advance.
func (c *Client) Follow(ctx context.Context, id string, reads int) (_ <-chan struct{}, advance func(segment int), held bool, err error) {
	cn, resp, err := c.call(ctx, request{Op: opFollow, ID: id, Reads: reads})
	if err != nil {
		return nil, nil, false, err
	}
	if !resp.Held {
		cn.Close()
		return nil, nil, false, nil
	}
	updates := make(chan struct{}, 1)
	go func() {
		defer close(updates)
		defer cn.Close()
		buf := make([]byte, 64)
		for {
			if _, err := cn.r.Read(buf); err != nil {
				return
			}
			loop.Nudge(updates)
		}
	}()
	return updates, func(segment int) { fmt.Fprintln(cn, segment) }, true, nil
}

// Stdin returns a writer to the container's stdin. Close it when the input is complete.
func (c *Client) Stdin(ctx context.Context, id string) (io.WriteCloser, error) {
	cn, _, err := c.call(ctx, request{Op: opStdin, ID: id})
	if err != nil {
		return nil, err
	}
	return cn, nil
}

// EndStdin tells the shim that a writer from Stdin has got the whole input, see Init.StdinWhole. It returns
// when the shim has read all of it, or the container has ended.
func EndStdin(w io.Writer) {
	if cn, ok := w.(*conn); ok && cn.CloseWrite() == nil {
		<-awaitClose(cn)
	}
}
