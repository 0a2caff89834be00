// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/prometheus/client_golang/prometheus"

	"satld/internal/util/loop"
)

// progress records which generation of a Table the packet filter holds, and why it
// does not hold the newest one. Put, Withdraw and Remove wait for it.
type progress struct {
	log     *slog.Logger
	healthy prometheus.Gauge

	mu      sync.Mutex
	applied uint64 // the newest generation that the packet filter holds
	stopped bool
	outages [2]outage // by activity
	changed loop.Signal
}

// activity is one of the things that Table.Run does to the packet filter.
type activity int

const (
	writing activity = iota
	cutting          // connections of removed backends
)

// outage is a number of failures in a row of an activity.
type outage struct {
	err   error // the last one; nil while all is well
	since time.Time
}

// confirm records that the packet filter holds generation gen.
func (p *progress) confirm(gen uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if gen > p.applied {
		p.applied = gen
		p.changed.Notify()
	}
}

// wait returns when the packet filter holds generation gen, or ctx is done.
func (p *progress) wait(ctx context.Context, gen uint64) error {
	for {
		p.mu.Lock()
		done, stopped, changed, failure := p.applied >= gen, p.stopped, p.changed.Next(), p.outages[writing].err
		p.mu.Unlock()
		switch {
		case done:
			return nil
		case stopped:
			return fmt.Errorf("packet filter is no longer updated: %w", errdefs.ErrUnavailable)
		}
		if !loop.Wait(ctx, changed, -1) {
			if failure != nil {
				return fmt.Errorf("packet filter not written yet: %w (last attempt: %v)", ctx.Err(), failure)
			}
			return fmt.Errorf("packet filter not written yet: %w", ctx.Err())
		}
	}
}

// stop records that the packet filter is no longer updated.
func (p *progress) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	p.changed.Notify()
}

// failed records a failed attempt.
func (p *progress) failed(a activity, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.outages[a].err == nil {
		p.outages[a].since = time.Now()
	}
	p.outages[a].err = err
	p.healthy.Set(0)
	p.changed.Notify()
}

// succeeded records a successful attempt, which ends an outage.
func (p *progress) succeeded(a activity) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o := p.outages[a]; o.err != nil {
		message := "packet filter is up to date again"
		if a == cutting {
			message = "connections of removed backends can be cut again"
		}
		p.log.Info(message, "after", time.Since(o.since).Round(time.Millisecond))
		p.outages[a] = outage{}
		p.changed.Notify()
	}
	if p.outages == [2]outage{} {
		p.healthy.Set(1)
	}
}

// problem returns an error that describes the current outage, nil if there is none.
func (p *progress) problem() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	since := func(a activity) string { return p.outages[a].since.UTC().Format(time.RFC3339) }
	if err := p.outages[writing].err; err != nil {
		return fmt.Errorf("packet filter is out of date since %s: %w", since(writing), err)
	}
	if err := p.outages[cutting].err; err != nil {
		return fmt.Errorf("connections of removed containers are not cut since %s: %w", since(cutting), err)
	}
	return nil
}
