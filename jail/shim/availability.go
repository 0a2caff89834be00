// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// DefaultTimeout is how long the shim may take to answer Hello. That normally takes two system
// calls. A shim that needs longer was stopped, or the machine hangs.
const DefaultTimeout = 10 * time.Second

const (
	helloEvery = 10 * time.Second // how often Watch checks the shim
	lateAfter  = time.Second      // a response that takes longer makes Watch check the shim at once
)

// ErrNotResponding means that the shim runs but does not respond, because it was stopped or
// hangs. It may or may not perform the request. It does not start a request that the client
// has abandoned.
var ErrNotResponding = errors.New("the shim does not respond")

// availability is Watch's latest knowledge of whether the shim responds.
type availability struct {
	checkNow chan struct{} // makes Watch check the shim; holds one value

	mu        sync.Mutex
	why       error           // why it does not respond; nil if it does
	available context.Context // done once why is set
	cancel    context.CancelFunc
}

func (a *availability) init() {
	a.checkNow = make(chan struct{}, 1)
	a.available, a.cancel = context.WithCancel(context.Background())
}

// Unavailable returns why the shim does not respond, or nil if it does. lost is closed when
// the shim becomes unavailable.
func (c *Client) Unavailable() (why error, lost <-chan struct{}) { //nolint:staticcheck // the error is the answer
	c.availability.mu.Lock()
	defer c.availability.mu.Unlock()
	return c.availability.why, c.availability.available.Done()
}

// MarkUnavailable marks the shim as unavailable, and reports whether that is new. Requests in
// progress are abandoned, and later ones fail at once.
func (c *Client) MarkUnavailable(why error) bool {
	a := &c.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.why != nil {
		return false
	}
	a.why = why
	a.cancel()
	return true
}

// MarkAvailable marks the shim as available, and reports whether that is new.
func (c *Client) MarkAvailable() bool {
	a := &c.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.why == nil {
		return false
	}
	a.why = nil
	a.available, a.cancel = context.WithCancel(context.Background())
	return true
}

// Timeout returns how long the shim may take to answer Hello.
func (c *Client) Timeout() time.Duration { return c.timeout }

// notResponding returns ErrNotResponding with advice for operators. pid is 0 if unknown.
func notResponding(pid int) error {
	process := ""
	if pid > 0 {
		process = fmt.Sprintf(" (process %d)", pid)
	}
	return fmt.Errorf("%w%s: it was stopped or hangs; containers keep running, but none can be started or removed until it responds", ErrNotResponding, process)
}

// Watch checks regularly, and whenever a response is late, whether the shim responds, until
// ctx is done. It calls changed with the reason when the shim stops responding, and with nil
// when it responds again. It does not report a shim that is not running.
func (c *Client) Watch(ctx context.Context, changed func(why error)) {
	tick := time.NewTicker(helloEvery)
	defer tick.Stop()
	for {
		err := c.check(ctx, changed)
		if ctx.Err() != nil {
			return
		}
		switch why, _ := c.Unavailable(); {
		case err == nil && c.MarkAvailable():
			changed(nil)
		case err != nil && !errors.Is(err, ErrNotResponding) && errors.Is(why, ErrNotResponding):
			c.MarkAvailable() // it has died: another one can be started
		}
		select {
		case <-tick.C:
		case <-c.availability.checkNow:
		case <-ctx.Done():
			return
		}
	}
}

// check sends a single request and waits for the response without a time limit. A stopped shim
// must not find a queue of such requests when it continues.
func (c *Client) check(ctx context.Context, changed func(why error)) error {
	answer := make(chan error, 1)
	go func() {
		_, err := c.do(ctx, request{Op: opHello})
		answer <- err
	}()
	late := time.NewTimer(c.timeout)
	defer late.Stop()
	for {
		select {
		case err := <-answer:
			if errors.Is(err, ErrNotResponding) && c.MarkUnavailable(err) {
				changed(err)
			}
			return err
		case <-late.C:
			if why := notResponding(c.peer()); c.MarkUnavailable(why) {
				changed(why)
			}
		}
	}
}
