// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"satld/internal/util/pipe"
)

// acceptPause is the wait after a temporary failure to accept.
const acceptPause = 50 * time.Millisecond

// Listener passes one listening socket from membership to membership, so that the port
// stays open in between.
type Listener struct {
	net.Listener

	mu      sync.Mutex
	current *pipe.Listener // gets new connections; if nil, they are closed
	err     error
}

// Listen opens the port for other nodes.
func Listen(sockets Sockets, addr string) (*Listener, error) {
	l, err := sockets.Listen(addr)
	if err != nil {
		return nil, fmt.Errorf("cannot listen for other nodes on %s: %w", addr, err)
	}
	r := &Listener{Listener: l}
	go r.accept()
	return r, nil
}

func (r *Listener) accept() {
	for {
		c, err := r.Listener.Accept()
		r.mu.Lock()
		to := r.current
		if err != nil && !isTemporary(err) {
			r.err = err
			r.mu.Unlock()
			if to != nil {
				to.Close()
			}
			return
		}
		r.mu.Unlock()
		if err != nil {
			time.Sleep(acceptPause) // for example without file descriptors
			continue
		}
		if to == nil || to.Give(context.Background(), c) != nil {
			c.Close()
		}
	}
}

func isTemporary(err error) bool {
	t := interface{ Temporary() bool }(nil)
	return errors.As(err, &t) && t.Temporary()
}

// Next returns the listener for the next membership. The previous one gets no
// more connections.
func (r *Listener) Next() net.Listener {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current = pipe.New()
	if r.err != nil {
		r.current.Close()
	}
	return turn{r.current, r}
}

// turn is the listener of one membership. Closing it leaves the socket open.
type turn struct {
	*pipe.Listener
	of *Listener
}

// Accept implements net.Listener.
func (t turn) Accept() (net.Conn, error) {
	c, err := t.Listener.Accept()
	if err != nil {
		t.of.mu.Lock()
		defer t.of.mu.Unlock()
		err = cmp.Or(t.of.err, err)
	}
	return c, err
}

// Addr implements net.Listener.
func (t turn) Addr() net.Addr { return t.of.Addr() }
