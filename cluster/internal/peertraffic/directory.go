// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"encoding/json"
	"maps"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/internal/util/loop"
)

// pending collects the changes of the store, or of a manager's directory, while the observer is busy.
type pending struct {
	mu      sync.Mutex
	change  peers.Items // nil if there is none
	changed loop.Signal
}

func (p *pending) add(change peers.Items) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.change == nil {
		p.change = change
	} else {
		maps.Copy(p.change, change)
	}
	p.changed.Notify()
}

// take returns the changes as one, and a channel that is closed at the next.
func (p *pending) take() (change peers.Items, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change, p.change = p.change, nil
	return change, p.changed.Next()
}

// peek reports whether there is a change, and returns a channel that is closed at the next.
func (p *pending) peek() (has bool, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.change != nil, p.changed.Next()
}

// await reports whether there is a change before ctx is done.
func (p *pending) await(ctx context.Context) bool {
	for {
		has, changed := p.peek()
		if has || !loop.Wait(ctx, changed, -1) {
			return has
		}
	}
}

// editDirectory returns the Observer.Changes of a manager, which also publishes them for workers.
func (t *Exchange) editDirectory() changes {
	var editor peers.Editor
	var ownSeq uint64
	return func(reported map[string]peers.Report) (peers.Items, <-chan struct{}) {
		t.progress.mu.Lock()
		defer t.progress.mu.Unlock()
		t.progress.published = t.progress.read
		change, changed := t.pending.take()
		// The editor drops the report of a node that is not in the store.
		_, rejoined := change[peers.Key{Kind: peers.KindNode, ID: t.Self}]
		if own, _ := t.Reports.Recent(t.Table.LocalBackends); own.Seq != ownSeq || rejoined {
			reported[t.Self], ownSeq = own, own.Seq
		}
		if len(change)+len(reported) == 0 {
			return nil, changed
		}
		if change == nil {
			change = make(peers.Items)
		}
		editor.Edit(change, reported)
		t.directory.Update(change)
		return change, changed
	}
}

// wakeAtOwnChanges makes a manager's observer put its own reports into the directory, until ctx is done.
func (t *Exchange) wakeAtOwnChanges(ctx context.Context) error {
	for {
		_, changed := t.Reports.Recent(t.Table.LocalBackends)
		t.pending.changed.Notify()
		if !loop.Wait(ctx, changed, -1) {
			return nil
		}
	}
}

// readChanges returns what the caller does not have of the directory, as soon as there is something.
func (t *Exchange) readChanges(ctx context.Context, _ string, r peers.Request) (json.RawMessage, error) {
	if t.directory == nil {
		return nil, rpc.ErrNotManager
	}
	if r.Current && t.Stale() {
		return nil, status.Error(codes.Unavailable, "this manager's store may be out of date")
	}
	if !t.reaches(ctx, r.MinIndex) {
		return nil, status.Error(codes.FailedPrecondition, "this manager's store is older than the caller's routes")
	}
	part, err := t.directory.ReadAfter(ctx, r.After)
	if err != nil {
		return nil, err
	}
	part.Stale, part.Index = t.Stale(), t.progress.get().changed
	return peers.Encode(part)
}
