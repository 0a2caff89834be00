// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"satld/cluster/peers"
	"satld/internal/loop"
	"satld/traffic"
	"satld/traffic/redirect"
)

// verdictPause separates a verdict from the work that the one before it caused.
const verdictPause = 50 * time.Millisecond

// recorder is a packet filter that only notes what it was given, and when.
type recorder struct {
	traffic.NoRedirector

	mu      sync.Mutex
	rules   redirect.Rules
	at      time.Time
	changed loop.Signal
}

// Apply implements traffic.Redirector.
func (r *recorder) Apply(_ context.Context, rules redirect.Rules) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rules, r.at = rules, time.Now()
	r.changed.Notify()
	return nil
}

// await waits for rules that meet a condition, and returns when they were applied.
func (r *recorder) await(ctx context.Context, met func(redirect.Rules) bool) (time.Time, error) {
	for {
		r.mu.Lock()
		ok, at, changed := met(r.rules), r.at, r.changed.Next()
		r.mu.Unlock()
		if ok {
			return at, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return at, context.Cause(ctx)
		}
	}
}

// awaitFilters waits until the rules of all workers meet a condition, and returns when the last of them were applied.
func (f *fleet) awaitFilters(ctx context.Context, met func(redirect.Rules) bool) (last time.Time, err error) {
	for i, w := range f.workers {
		at, err := w.filter.await(ctx, met)
		if err != nil {
			return last, fmt.Errorf("wait for the pools of worker%d: %w", i, err)
		}
		last = loop.Later(last, at)
	}
	return last, nil
}

// measureVerdicts withdraws tasks of one worker after the other, and prints how long it takes until no pool has them.
func measureVerdicts(ctx context.Context, daemon *satld, w work, rounds int) error {
	// The workers ping their neighbours, but do not poll each other: one process cannot hold both ends of so many connections.
	observe := peers.DefaultSettings()
	observe.Concurrency = 0
	workers := &fleet{observe: &observe}
	defer workers.close()
	daemon.publish = true
	if err := workers.join(ctx, daemon.invitation(), w); err != nil {
		return err
	}
	if err := workers.fillPools(daemon, w); err != nil {
		return fmt.Errorf("the workers have started %d of %d tasks: %w", workers.started.Load(), w.tasks(), err)
	}
	loop.Sleep(workers.ctx, settleTime)

	defer daemon.record(ctx, "verdicts")()
	ctx, cancel := context.WithTimeout(workers.ctx, w.limit)
	defer cancel()
	var took []time.Duration
	var err error
	for i := 0; i < rounds && err == nil; i++ {
		var d time.Duration
		if d, err = workers.withdraw(ctx, workers.workers[i%w.nodes], i/w.nodes); err == nil {
			took = append(took, d)
		}
	}
	if len(took) > 0 {
		ms := func(percent int) float64 { return percentile(took, percent).Seconds() * 1000 }
		fmt.Printf("%d of %d verdicts: median %.1f ms, 99 %% within %.1f ms, slowest %.1f ms (target: 99 %% within 100 ms)\n",
			len(took), rounds, ms(50), ms(99), ms(100))
	}
	return err
}

// fillPools deploys the services, and waits until the pools of all workers have all tasks.
func (f *fleet) fillPools(m manager, w work) error {
	ctx, cancel := context.WithTimeout(f.ctx, w.limit)
	defer cancel()
	if err := deploy(ctx, m, f, w); err != nil {
		return err
	}
	_, err := f.awaitFilters(ctx, func(r redirect.Rules) bool {
		n := 0
		for _, p := range r.Pools {
			if !p.Key().IPv6() {
				n += len(p.Endpoints)
			}
		}
		return n == w.tasks()
	})
	return err
}

// withdraw makes the i-th task of a worker unhealthy, and healthy again. It returns the time until no pool had it.
func (f *fleet) withdraw(ctx context.Context, w *worker, i int) (time.Duration, error) {
	own, _ := w.table.LocalBackends()
	if len(own) == 0 {
		return 0, errors.New("a worker has no task: want at least as many tasks as nodes")
	}
	healthy := own[i%len(own)]
	unhealthy := healthy
	unhealthy.Serving, unhealthy.Unhealthy = false, true
	port := healthy.Ports[0]
	pooled := func(r redirect.Rules) bool {
		return slices.Contains(r.Endpoints(port.Key()), netip.AddrPortFrom(healthy.Endpoints[0].Addr, port.Target))
	}

	loop.Sleep(ctx, verdictPause)
	verdict := time.Now()
	if err := w.table.Put(ctx, unhealthy); err != nil {
		return 0, err
	}
	last, err := f.awaitFilters(ctx, func(r redirect.Rules) bool { return !pooled(r) })
	if err != nil {
		return 0, err
	}
	if err := w.table.Put(ctx, healthy); err != nil {
		return 0, err
	}
	_, err = f.awaitFilters(ctx, pooled)
	return last.Sub(verdict), err
}
