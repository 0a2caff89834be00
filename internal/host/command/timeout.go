// SPDX-License-Identifier: BSD-2-Clause

package command

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// DecayAfter is the time after which an AdaptiveTimeout is halved if no call has needed it.
// It is longer than the interval between calls of the slowest tool.
const DecayAfter = 5 * time.Minute

// AdaptiveTimeout is a timeout that adapts to the speed of the host. Use it for calls that
// normally end at once, but take seconds on a slow host.
//
// It starts at its minimum, so that a call that hangs costs little time. With each call that
// times out it doubles, up to its maximum, so that a slow call succeeds eventually. It is
// halved when no call has taken a quarter of it for 5 minutes. It is safe for concurrent use.
type AdaptiveTimeout struct {
	Min, Max time.Duration // minimum and maximum

	mu         sync.Mutex
	raised     time.Duration // the current timeout if it is longer than Min
	lastNeeded time.Time     // the last time that a call took a quarter of it, or that it changed
}

// Current returns the current timeout.
func (p *AdaptiveTimeout) Current() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(p.raised, p.Min)
}

// Do calls f with a context that has the current timeout. A call that ends because ctx is
// done does not affect later ones.
func (p *AdaptiveTimeout) Do(ctx context.Context, f func(ctx context.Context) error) error {
	bound, begun := p.Current(), time.Now()
	bounded, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	err := f(bounded)
	if expired := err != nil && bounded.Err() != nil && ctx.Err() == nil; expired {
		err = fmt.Errorf("no result within %v: %w", bound, err)
		p.note(bound, 0, true)
	} else if ctx.Err() == nil {
		p.note(bound, time.Since(begun), false)
	}
	return err
}

// Runner returns a Runner that replaces the timeout of each command by the current one.
func (p *AdaptiveTimeout) Runner(run Runner) Runner {
	return func(ctx context.Context, c Command) (string, error) {
		c.Timeout = p.Current()
		begun := time.Now()
		out, err := run(ctx, c)
		if ctx.Err() == nil {
			p.note(c.Timeout, time.Since(begun), errors.Is(err, context.DeadlineExceeded))
		}
		return out, err
	}
}

// note adapts the timeout after a call that had the timeout bound.
func (p *AdaptiveTimeout) note(bound, took time.Duration, expired bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	switch current := max(p.raised, p.Min); {
	case expired && bound == current: // of several concurrent calls, the first one counts
		p.raised, p.lastNeeded = min(2*current, p.Max), now
	case expired || took >= current/4:
		p.lastNeeded = now
	case p.raised > p.Min && now.Sub(p.lastNeeded) >= DecayAfter:
		p.raised, p.lastNeeded = current/2, now
	}
}
