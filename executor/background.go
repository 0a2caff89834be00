// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"satld/internal/util/loop"
)

// background runs the goroutines of this package. They end with the daemon; containers keep
// running.
type background struct {
	ctx  context.Context
	stop context.CancelFunc

	// Probes and clients may start work while Close waits, which a sync.WaitGroup does not allow.
	mu      sync.Mutex
	running int
	idle    chan struct{} // closed while running is 0
}

func newBackground() *background {
	b := &background{idle: make(chan struct{})}
	close(b.idle)
	b.ctx, b.stop = context.WithCancel(context.Background())
	return b
}

// Go runs f in a goroutine.
func (b *background) Go(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running == 0 {
		b.idle = make(chan struct{})
	}
	b.running++
	go func() {
		defer b.done()
		f()
	}()
}

func (b *background) done() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running--
	if b.running == 0 {
		close(b.idle)
	}
}

// finished returns a channel that is closed once no goroutine runs.
func (b *background) finished() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.idle
}

// retry runs f until it succeeds or the daemon stops. The delays grow to 30 s. what completes
// the message "cannot ...".
func (b *background) retry(log *slog.Logger, what string, f func(ctx context.Context) error) {
	for delay := range loop.Attempts(b.ctx, 100*time.Millisecond, 30*time.Second) {
		err := b.bounded(2*killTimeout, f)
		if err == nil {
			return
		}
		log.Warn("cannot "+what+"; retrying", "in", delay.String(), "err", err)
	}
}

// bounded runs f with a time limit. f may finish even if the daemon is stopping.
func (b *background) bounded(limit time.Duration, f func(ctx context.Context) error) error {
	return withTimeout(context.WithoutCancel(b.ctx), limit, f)
}

// abandonAfter is like bounded, but returns at the limit even if f ignores its context, for
// example because it waits for a disk. f then continues in the background.
func (b *background) abandonAfter(limit time.Duration, f func(ctx context.Context) error) error {
	return b.bounded(limit, func(ctx context.Context) error {
		return b.outlive(ctx, func() error { return f(ctx) })
	})
}

// outlive runs f and waits for its result until ctx ends. f then continues in the background.
func (b *background) outlive(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	b.Go(func() { done <- f() })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// withTimeout runs f with a time limit.
func withTimeout(ctx context.Context, limit time.Duration, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return f(ctx)
}

// endsWith returns a context that also ends when done is closed.
func endsWith(ctx context.Context, done <-chan struct{}) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		loop.Wait(ctx, done, -1)
	}()
	return ctx, cancel
}
