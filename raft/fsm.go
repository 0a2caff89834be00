// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	hraft "github.com/hashicorp/raft"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/storewatch"
)

// fsm applies the log to the store. It identifies its own proposals by request ID, under mu,
// so that an entry is either committed by its waiting proposer or applied to the store, never
// both.
type fsm struct {
	store *store.MemoryStore
	log   *slog.Logger
	tasks atomic.Pointer[taskLedger] // replaced by Restore
	busy  sync.RWMutex               // see pacedLog

	mu sync.Mutex
	// applied is the index of the last command that was applied or ignored.
	// It is the same on every node for the same prefix of the log.
	applied uint64
	// open means that proposals are accepted: this node leads and has applied everything that
	// earlier leaders wrote.
	open bool
	// applying means that another node's entry waits for the store's update lock.
	applying bool
	waiting  map[uint64]*proposal
	// undecided holds abandoned proposals whose entries may still be applied.
	undecided map[uint64]struct{}
}

// proposal is a transaction of this node that waits for its entry.
type proposal struct {
	id      uint64
	base    uint64
	actions []api.StoreAction
	commit  func()
	done    chan error // receives exactly one value, the outcome
}

func newFSM(log *slog.Logger) *fsm {
	f := &fsm{log: log, waiting: map[uint64]*proposal{}, undecided: map[uint64]struct{}{}}
	f.tasks.Store(newTaskLedger())
	return f
}

// register accepts a proposal, or returns the reason why it cannot.
func (f *fsm) register(id uint64, actions []api.StoreAction, commit func()) (*proposal, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !f.open:
		return nil, &WriteError{Reason: ErrNotLeader}
	case f.applying:
		return nil, &WriteError{Reason: ErrStale}
	case len(f.undecided) > 0:
		return nil, &WriteError{Reason: ErrUndecided}
	}
	p := &proposal{id: id, base: f.applied, actions: actions, commit: commit, done: make(chan error, 1)}
	f.waiting[id] = p
	return p, nil
}

// abandonProposal abandons a proposal. It returns false if the entry was already applied;
// p.done then receives the outcome. mayApply means that a log may contain the entry.
func (f *fsm) abandonProposal(p *proposal, mayApply bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, ok := f.waiting[p.id]; !ok {
		return false
	}
	delete(f.waiting, p.id)
	if mayApply {
		f.undecided[p.id] = struct{}{}
	}
	return true
}

// accept starts or stops accepting proposals. When it starts, every entry of earlier leaders
// has been applied or overwritten, so none is undecided.
func (f *fsm) accept(open bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open = open
	if open {
		clear(f.undecided)
	}
}

func (f *fsm) version() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.applied
}

func (f *fsm) leads() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.open
}

// Apply implements hraft.FSM. Its result is only logged; the proposer learns
// the outcome through its proposal.
func (f *fsm) Apply(l *hraft.Log) any {
	f.busy.Lock()
	defer f.busy.Unlock()
	tasks := f.tasks.Load()
	// Every entry was checked when it was stored, or came over TLS. Skipping
	// one would make this node's store differ from the others' forever.
	mustRead := func(err error) {
		if err != nil {
			panic(fmt.Errorf("read raft entry %d: %w", l.Index, err))
		}
	}
	base, err := entryBase(l)
	mustRead(err)
	id := entryID(l)

	f.mu.Lock()
	delete(f.undecided, id)
	fresh := base == f.applied
	p, mine := f.waiting[id]
	delete(f.waiting, id)
	if mine || !fresh {
		f.applied = l.Index
		f.mu.Unlock()
		if mine && fresh {
			f.announce(l.Index)
			p.commit()
			tasks.record(p.actions)
			p.done <- nil
			return nil
		}
		if mine {
			p.done <- &WriteError{Reason: ErrStale}
		}
		return ErrStale
	}
	// The entry comes from another node. Applying it takes the store's update lock,
	// which a waiting proposer holds with a transaction that is now stale.
	f.rejectWaiting()
	f.mu.Unlock()

	var req api.InternalRaftRequest
	mustRead(req.Unmarshal(l.Data))
	for _, a := range req.Action {
		tasks.shed(a.GetTask())
	}
	f.announce(l.Index)
	err = f.store.ApplyStoreActions(req.Action)
	if err != nil {
		f.log.Warn("ignoring transaction that contradicts the store", "index", l.Index, "err", err)
	} else {
		tasks.record(req.Action)
	}

	f.mu.Lock()
	f.applied = l.Index
	f.applying = false
	f.mu.Unlock()
	return err
}

// announce tells the store's watchers the index of the next transaction.
func (f *fsm) announce(index uint64) {
	f.store.WatchQueue().Publish(storewatch.EventBegin{Index: index})
}

// rejectWaiting rejects the waiting proposals as stale, so that their proposers
// release the store's update lock. It sets applying. The caller holds mu.
func (f *fsm) rejectWaiting() {
	f.applying = true
	for id, p := range f.waiting {
		delete(f.waiting, id)
		f.undecided[id] = struct{}{}
		p.done <- &WriteError{Reason: ErrStale}
	}
}
