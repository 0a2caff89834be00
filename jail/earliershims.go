// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"satld/internal/util/loop"
	"satld/jail/shim"
)

// retireInterval is how often an earlier shim is asked to end.
const retireInterval = time.Second

// earlierShim is the shim of another program than the daemon's, usually from before an upgrade.
// It keeps its containers, gets no new ones, and is ended after the last.
type earlierShim struct {
	*shim.Client
	generation shim.Generation
	replaced   atomic.Bool // it has ended, and the current shim has adopted what it left
}

// findEarlier finds the earlier shims. It must be called once, before any request.
func (l *shimLink) findEarlier(ctx context.Context) error {
	all, err := l.dir.Generations()
	if err != nil {
		return err
	}
	for _, g := range all {
		if g == l.generation {
			continue
		}
		e := &earlierShim{Client: shim.NewClient(l.dir, g, l.Timeout()), generation: g}
		l.earlier[g] = e
		if !l.dir.Runs(g) {
			continue
		}
		pid, containers, err := e.Hello(ctx)
		if errors.Is(err, shim.ErrNotResponding) {
			e.MarkUnavailable(err)
			l.changed(err)
		} else if err == nil { // otherwise it is just starting or ending
			l.log.Info("earlier shim keeps its containers", "pid", pid, "containers", containers)
			l.restoreRecords(ctx, e.Client)
		}
	}
	return nil
}

// holder returns the shim that holds a container. That is the current one, unless the
// container's record names an earlier one that still runs.
func (l *shimLink) holder(ctx context.Context, id string) *shim.Client {
	if len(l.earlier) == 0 {
		return l.Client
	}
	// An unreadable record names no shim. Callers that need the record report it.
	if init, ok, _ := l.dir.ReadInit(id); ok {
		if e := l.earlier[init.Shim]; e != nil && !l.replace(ctx, e) {
			return e.Client
		}
	}
	return l.Client
}

// replace reports whether an earlier shim has ended. If so, it makes the current shim adopt the
// containers that it has left.
func (l *shimLink) replace(ctx context.Context, e *earlierShim) (ended bool) {
	if e.replaced.Load() {
		return true
	}
	if l.dir.Runs(e.generation) {
		return false
	}
	if err := l.retry(ctx, func() error { return l.Adopt(ctx) }); err != nil {
		l.log.Debug("cannot adopt containers of earlier shim yet", "err", err) // attend retries
		return true
	}
	e.replaced.Store(true)
	l.changes.notifyAll()
	return true
}

// tellAll sends an idempotent request about a container to every shim, because a partly created
// container has no record of its holder. An earlier shim that does not respond fails only the
// requests for its own containers.
func (l *shimLink) tellAll(ctx context.Context, id string, request func(*shim.Client, context.Context, string) error) error {
	for _, e := range l.earlier {
		if e.replaced.Load() {
			continue
		}
		err := request(e.Client, ctx, id)
		if err != nil && !errors.Is(err, shim.ErrNotResponding) {
			l.awaitEnd(ctx, e.generation) // a shim closes its socket before it releases its lock
		}
		if err != nil && l.holder(ctx, id) == e.Client {
			return err
		}
	}
	return l.retry(ctx, func() error { return request(l.Client, ctx, id) })
}

// attend receives the events of an earlier shim, and asks it to end, until it is replaced or ctx
// is done.
func (l *shimLink) attend(ctx context.Context, e *earlierShim) {
	ctx, cancel := context.WithCancel(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer cancel()
	helpers.Go(func() { e.Watch(ctx, l.changed) })
	helpers.Go(func() {
		for loop.Sleep(ctx, retireInterval) && l.dir.Runs(e.generation) {
			if _, err := e.Quit(ctx); err != nil && ctx.Err() == nil {
				l.log.Debug("cannot end earlier shim", "err", err)
			}
		}
	})
	const minWait = 10 * time.Millisecond
	for wait := minWait; !e.replaced.Load() && loop.Sleep(ctx, wait); wait = loop.Double(wait, minWait, retireInterval) {
		if l.replace(ctx, e) {
			continue
		}
		err := e.Events(ctx, func() {
			wait = minWait
			l.changes.notifyAll() // containers may have ended unnoticed
		}, l.changes.notify)
		l.log.Debug("events of earlier shim ended", "err", err)
	}
}
