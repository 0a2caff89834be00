// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

// Each socket takes system calls and a message to the shim, so thousands take seconds. The changes of all
// services wait for Apply and for the lock.
const (
	mostAtOnce = 64 // the ports of one container that Apply changes itself
	batchSize  = 16 // the ports that Run changes while it holds the lock
)

// backlog has the ports whose sockets Run has yet to change. The Forwarder's lock guards it.
type backlog struct {
	lists    [][]number    // they take turns, so that no range waits for the end of a longer one
	added    chan struct{} // nudges Run
	advanced loop.Signal
}

// listenSoon is listen for the containers with few changed ports. It puts the other ports into the backlog.
// The caller holds the lock.
func (f *Forwarder) listenSoon(changed []number) {
	slices.SortFunc(changed, number.compare)
	byContainer := make(map[netip.Addr][]number)
	for _, n := range slices.Compact(changed) {
		if p := f.ports[n]; p != nil {
			container := p.container()
			byContainer[container] = append(byContainer[container], n)
		}
	}
	var now []number
	for container, list := range byContainer {
		if len(list) <= mostAtOnce || !container.IsValid() { // without endpoints, there is no socket to change
			now = append(now, list...)
		} else {
			f.enqueue(list)
		}
	}
	f.listen(now)
}

// enqueue adds those ports to the backlog that are not in it yet. The caller holds the lock.
func (f *Forwarder) enqueue(list []number) {
	list = slices.DeleteFunc(list, f.queued)
	for _, n := range list {
		f.ports[n].queued = true
	}
	if len(list) > 0 {
		f.backlog.lists = append(f.backlog.lists, list)
		loop.Nudge(f.backlog.added)
	}
}

// queued reports whether a port is in the backlog. The caller holds the lock.
func (f *Forwarder) queued(n number) bool {
	p := f.ports[n]
	return p != nil && p.queued
}

// runBacklog works through the backlog until ctx is done.
func (f *Forwarder) runBacklog(ctx context.Context) {
	for ctx.Err() == nil {
		if !f.advance() {
			loop.Wait(ctx, f.backlog.added, -1)
		}
	}
}

// advance changes the sockets of one batch. It returns false if the backlog was empty.
func (f *Forwarder) advance() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	b := &f.backlog
	if len(b.lists) == 0 {
		return false
	}
	list := b.lists[0]
	n := min(len(list), batchSize)
	b.lists = slices.Delete(b.lists, 0, 1)
	if n < len(list) {
		b.lists = append(b.lists, list[n:])
	}
	f.listen(list[:n])
	b.advanced.Notify()
	return true
}

// AwaitPorts implements traffic.Forwarder: it waits until the sockets of some ports are as the last Apply
// requires, or ctx is done.
func (f *Forwarder) AwaitPorts(ctx context.Context, ports []redirect.Port) error {
	for {
		f.mu.Lock()
		i := slices.IndexFunc(ports, func(p redirect.Port) bool { return f.queued(number{p.Proto, p.Published}) })
		closed, advanced := f.closed, f.backlog.advanced.Next()
		f.mu.Unlock()
		if i < 0 {
			return nil
		}
		ports = ports[i:]
		if closed {
			return fmt.Errorf("port %s is no longer updated: %w", ports[0].Key(), net.ErrClosed)
		}
		if !loop.Wait(ctx, advanced, -1) {
			return fmt.Errorf("sockets of port %s not changed yet: %w", ports[0].Key(), ctx.Err())
		}
	}
}
