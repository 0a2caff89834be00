// SPDX-License-Identifier: BSD-2-Clause

// Package upstream sends HTTP requests to one task, over connections that it keeps.
//
// It uses the parser and the writer of net/http, but http.Transport only for gRPC. That type repeats some requests by
// itself, does not say whether a failed one has reached the server, and passes each through two more goroutines.
package upstream

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// dialTimeout allows for one lost packet.
	dialTimeout = 2 * time.Second
	// idleLimit is shorter than the keep-alive time of any common server, which could otherwise close a
	// connection while a request is on its way.
	idleLimit = time.Second
)

var (
	// ErrUnreached means that no byte of a request was sent, or read from its body.
	ErrUnreached = errors.New("cannot connect to the task")
	// ErrRecalled is the result of a request that Task.Recall has ended.
	ErrRecalled = errors.New("the task was taken out of traffic")
)

// Dialer opens a TCP connection.
type Dialer func(context.Context, netip.AddrPort) (net.Conn, error)

// Task is the server of one task. It is safe for concurrent use.
type Task struct {
	addr netip.AddrPort
	dial Dialer
	h2c  *http.Transport

	mu        sync.Mutex
	open      map[*conn]bool
	idle      []*conn // the most recently used one is last
	reaping   bool    // a timer runs that closes idle connections
	withdrawn bool    // it keeps no connections
	recalled  bool
}

// New returns a task without connections.
func New(addr netip.AddrPort, dial Dialer) *Task {
	t := &Task{addr: addr, dial: dial, open: make(map[*conn]bool)}
	t.h2c = &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			c, err := t.connect(ctx)
			if err != nil {
				return nil, err
			}
			return c, nil
		},
		Protocols: new(http.Protocols), IdleConnTimeout: idleLimit, DisableCompression: true, MaxResponseHeaderBytes: maxHeader,
	}
	t.h2c.Protocols.SetUnencryptedHTTP2(true)
	return t
}

// Admit undoes Withdraw and Recall.
func (t *Task) Admit() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.withdrawn, t.recalled = false, false
}

// Withdraw closes each connection once it is idle, so that the task's drain can end.
func (t *Task) Withdraw() {
	t.mu.Lock()
	idle := t.idle
	t.idle, t.withdrawn, t.recalled = nil, true, false
	t.mu.Unlock()
	closeAll(idle)
	t.h2c.CloseIdleConnections()
}

// Recall ends the recallable requests that have no response yet.
func (t *Task) Recall() {
	t.mu.Lock()
	t.recalled = true
	var waiting []*conn
	for c := range t.open {
		if c.recallable.CompareAndSwap(true, false) {
			waiting = append(waiting, c)
		}
	}
	t.mu.Unlock()
	closeAll(waiting)
}

// Cut closes all connections.
func (t *Task) Cut() {
	t.mu.Lock()
	open := slices.Collect(maps.Keys(t.open))
	t.idle = nil
	t.mu.Unlock()
	closeAll(open)
}

func closeAll(conns []*conn) {
	for _, c := range conns {
		c.abort()
	}
}

// take returns a connection for one request.
func (t *Task) take(ctx context.Context) (*conn, error) {
	for c := t.popIdle(); c != nil; c = t.popIdle() {
		if c.quiet() {
			return c, nil
		}
		c.abort()
	}
	return t.connect(ctx)
}

func (t *Task) popIdle() *conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.idle) == 0 {
		return nil
	}
	last := len(t.idle) - 1
	c := t.idle[last]
	t.idle = slices.Delete(t.idle, last, last+1)
	return c
}

func (t *Task) connect(ctx context.Context) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	socket, err := t.dial(ctx, t.addr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreached, err)
	}
	c := newConn(t, socket)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[c] = true
	return c, nil
}

// offerRecall lets Recall end the request on a connection. It reports false if the task is recalled already.
func (t *Task) offerRecall(c *conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.recallable.Store(!t.recalled)
	return !t.recalled
}

// keep takes back a connection whose exchange is complete.
func (t *Task) keep(c *conn) {
	c.idleSince = time.Now()
	t.mu.Lock()
	if t.withdrawn {
		t.mu.Unlock()
		c.abort()
		return
	}
	defer t.mu.Unlock()
	t.idle = append(t.idle, c)
	if !t.reaping {
		t.reaping = true
		time.AfterFunc(idleLimit, t.reap)
	}
}

// reap closes the connections that have been idle for too long.
func (t *Task) reap() {
	t.mu.Lock()
	n := 0
	for n < len(t.idle) && time.Since(t.idle[n].idleSince) >= idleLimit {
		n++
	}
	expired := slices.Clone(t.idle[:n])
	t.idle = slices.Delete(t.idle, 0, n)
	t.reaping = len(t.idle) > 0
	if t.reaping {
		time.AfterFunc(idleLimit-time.Since(t.idle[0].idleSince), t.reap)
	}
	t.mu.Unlock()
	closeAll(expired)
}

func (t *Task) forget(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, c)
}
