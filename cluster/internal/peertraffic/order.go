// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"cmp"
	"context"
	"sync"
	"time"

	"satld/cluster/peers"
	"satld/internal/util/loop"
)

const (
	// catchUpTimeout bounds how long a reader waits for a manager that is behind it.
	catchUpTimeout = 2 * time.Second
	catchUpPoll    = 5 * time.Millisecond
)

// position is a state of the store, in indexes of the raft log. A reader needs only the last change of its
// directory, so a manager that lacks nothing but later, unrelated writes can still serve it.
type position struct {
	applied uint64 // the store has all entries up to this one
	changed uint64 // the last of them that has changed the directory
}

// progress tracks which state of its store a manager's directory shows.
type progress struct {
	mu        sync.Mutex // also held while the store's changes enter Exchange.pending, and move on to the directory
	read      position   // with the pending changes
	published position   // without them
}

func (p *progress) get() position {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.published
}

// storeChanged takes a change from followStore.
func (t *Exchange) storeChanged(change peers.Items, index uint64) {
	p := &t.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	p.read.applied = max(p.read.applied, index)
	if len(change) > 0 {
		p.read.changed = p.read.applied
		t.pending.add(change)
	}
	if waits, _ := t.pending.peek(); !waits {
		p.published = p.read
	}
}

// reaches reports whether this manager's directory may replace one with the given index, and waits briefly for that.
// Stale cannot tell: a manager that was frozen still believes in its leader.
//
// A restore or a forced new cluster takes the log back. So a store that the leader confirms is new enough at any index.
// If a worker has index 900, a manager at 850 serves it once it is at 900, or at once if the leader is at 850 too.
func (t *Exchange) reaches(ctx context.Context, index uint64) bool {
	if t.progress.get().applied >= index {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if t.Index() < index && (t.Stale() || !t.CatchUp(ctx)) {
		return false
	}
	index = min(index, t.Index())
	return loop.Until(ctx, catchUpPoll, func() bool { return t.progress.get().applied >= index })
}

// routesIndex returns the index of the directory that this node routes by, or 0 if that is unknown.
func (t *Exchange) routesIndex() uint64 {
	own := cmp.Or(t.progress.get().changed, t.received.Load())
	if loan := t.loan.Load(); loan != nil {
		return cmp.Or(loan.index.Load(), own)
	}
	return own
}

// askInOrder implements peers.Follower.Ask for a worker, which takes no directory that is older than its own.
func (t *Exchange) askInOrder(ctx context.Context, addr string, r peers.Request) (peers.Part[peers.Item], error) {
	r.MinIndex = t.received.Load()
	part, err := t.detour.ask(ctx, addr, r)
	if err == nil && !part.More {
		t.received.Store(part.Index)
	}
	return part, err
}
