// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	hraft "github.com/hashicorp/raft"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/store/storewatch"
)

// manualFSM drives an fsm and its store by hand: the test decides whether and when
// an entry is applied.
type manualFSM struct {
	*fsm
	index   uint64
	pending chan *pendingEntry
}

// pendingEntry is a proposal that is not yet committed, with its log entry and
// the proposer's handle.
type pendingEntry struct {
	log hraft.Log
	p   *proposal
}

var _ state.Proposer = (*manualFSM)(nil)

func newManualFSM() *manualFSM {
	d := &manualFSM{fsm: newFSM(testLogger()), pending: make(chan *pendingEntry, 1)}
	d.fsm.store = store.NewMemoryStore(d)
	d.accept(true)
	return d
}

func (d *manualFSM) ProposeValue(_ context.Context, actions []api.StoreAction, commit func()) error {
	p, err := d.register(requestID(), actions, commit)
	if err != nil {
		return err
	}
	entry, err := newEntry(p.id, p.base, actions)
	if err != nil {
		return err
	}
	d.pending <- &pendingEntry{entry, p}
	return <-p.done
}

func (d *manualFSM) GetVersion() *api.Version { return &api.Version{Index: d.version()} }
func (d *manualFSM) ChangesBetween(_, _ api.Version) ([]state.Change, error) {
	return nil, errdefs.ErrNotImplemented
}

// propose starts a write and returns its entry and the channel of its result.
func (d *manualFSM) propose(id, name string) (*pendingEntry, <-chan error) {
	result := make(chan error, 1)
	go func() {
		result <- d.fsm.store.Update(func(tx store.Tx) error { return store.CreateService(tx, service(id, name)) })
	}()
	return <-d.pending, result
}

func (d *manualFSM) apply(e *pendingEntry) any {
	d.index++
	e.log.Index = d.index
	return d.Apply(&e.log)
}

// abandon does what ProposeValue does when it stops waiting.
func (d *manualFSM) abandon(e *pendingEntry) bool {
	if !d.abandonProposal(e.p, true) {
		return false
	}
	e.p.done <- &WriteError{Reason: ErrUnknown}
	return true
}

func TestCommitThroughTheWaitingTransaction(t *testing.T) {
	d := newManualFSM()
	e, result := d.propose("a", "web")
	if names(d.fsm.store)["a"] != "" {
		t.Error("the write is visible before its entry is applied")
	}
	if r := d.apply(e); r != nil {
		t.Errorf("apply returned %v", r)
	}
	if err := <-result; err != nil {
		t.Errorf("write: %v", err)
	}
	if names(d.fsm.store)["a"] != "web" {
		t.Error("the write is not visible after its entry was applied")
	}
}

// Watchers learn the index of each transaction, whether or not a local proposer commits it.
func TestWatchersLearnTheIndex(t *testing.T) {
	for _, abandoned := range []bool{false, true} {
		d := newManualFSM()
		changes, cancel := storewatch.Watch(d.fsm.store.WatchQueue())
		t.Cleanup(cancel)
		e, result := d.propose("a", "web")
		if abandoned {
			d.abandon(e)
		}
		d.apply(e)
		<-result
		if got := <-changes; got != (storewatch.EventBegin{Index: d.index}) {
			t.Errorf("abandoned: %t; the first event is %#v, want index %d", abandoned, got, d.index)
		}
	}
}

// TestLateCommit covers case store-2: the client learns that the outcome is
// unknown and tries again. There must be one service in the end, whether or not
// the first entry is applied late.
func TestLateCommit(t *testing.T) {
	for _, late := range []bool{true, false} {
		d := newManualFSM()
		e, result := d.propose("a", "web")
		if !d.abandon(e) {
			t.Fatal("an entry that was not applied could not be abandoned")
		}
		err := <-result
		if !errors.Is(err, ErrUnknown) {
			t.Fatalf("the write returned %v, want ErrUnknown", err)
		}
		if !errdefs.IsUnavailable(err) || status.Code(err) != codes.Unavailable {
			t.Errorf("the caller does not see %v as unavailable", err)
		}
		retry := d.fsm.store.Update(func(tx store.Tx) error { return store.CreateService(tx, service("b", "web")) })
		if !errors.Is(retry, ErrUndecided) {
			t.Errorf("a write after an undecided one: %v, want ErrUndecided", retry)
		}
		want := map[string]string{"b": "web"}
		if late {
			if r := d.apply(e); r != nil {
				t.Fatalf("late apply: %v", r)
			}
			want = map[string]string{"a": "web"}
			err := d.fsm.store.Update(func(tx store.Tx) error { return store.CreateService(tx, service("b", "web")) })
			if !errors.Is(err, store.ErrNameConflict) {
				t.Errorf("a second create: %v, want a name conflict", err)
			}
		} else {
			d.accept(true) // a new term, in which the entry was overwritten
			e, result := d.propose("b", "web")
			d.apply(e)
			if err := <-result; err != nil {
				t.Errorf("second create: %v", err)
			}
		}
		if got := names(d.fsm.store); len(got) != 1 || got["a"] != want["a"] || got["b"] != want["b"] {
			t.Errorf("late=%v: services %v, want %v", late, got, want)
		}
	}
}

// TestTimeoutRacesApply lets the timeout coincide with the apply. The entry
// must be applied exactly once, by the waiting transaction or by the normal
// path.
func TestTimeoutRacesApply(t *testing.T) {
	var gaveUp, committed int
	for i := range 2000 {
		d := newManualFSM()
		e, result := d.propose("a", "web")
		var wg sync.WaitGroup
		wg.Go(func() {
			if i%2 == 0 {
				time.Sleep(time.Duration(i%7) * time.Microsecond)
			}
			d.abandon(e)
		})
		wg.Go(func() { d.apply(e) })
		wg.Wait()
		if err := <-result; err == nil {
			committed++
		} else {
			gaveUp++
		}
		if got := names(d.fsm.store); len(got) != 1 || got["a"] != "web" {
			t.Fatalf("services %v after commit or late apply", got)
		}
		if d.version() != 1 || len(d.waiting)+len(d.undecided) != 0 {
			t.Fatalf("left over: version %d, %d waiting, %d undecided", d.version(), len(d.waiting), len(d.undecided))
		}
	}
	t.Logf("%d committed, %d abandoned", committed, gaveUp)
}

// TestStaleLeader applies another leader's entry before one of ours that was
// proposed without knowledge of it. Ours must be rejected, here and on a
// follower.
func TestStaleLeader(t *testing.T) {
	d, follower := newManualFSM(), newManualFSM()
	mine, result := d.propose("a", "web")
	theirs, _ := follower.propose("b", "web")
	follower.apply(theirs)

	applied := make(chan any)
	go func() { applied <- d.apply(&pendingEntry{log: theirs.log}) }()
	if err := <-result; !errors.Is(err, ErrStale) {
		t.Errorf("the stale write returned %v, want ErrStale", err)
	}
	if r := <-applied; r != nil {
		t.Errorf("applying the other leader's entry: %v", r)
	}
	if r := d.apply(mine); r != ErrStale {
		t.Errorf("applying the stale entry returned %v, want ErrStale", r)
	}
	if r := follower.apply(&pendingEntry{log: mine.log}); r != ErrStale {
		t.Errorf("applying the stale entry on the follower returned %v, want ErrStale", r)
	}
	for _, x := range []*manualFSM{d, follower} {
		if got := names(x.fsm.store); len(got) != 1 || got["b"] != "web" {
			t.Errorf("wrong services %v", got)
		}
		if x.version() != 2 {
			t.Errorf("version %d, want 2", x.version())
		}
	}
	if _, err := d.register(1, nil, nil); err != nil {
		t.Errorf("a write after all others are decided: %v", err)
	}
}

// TestTransactionOpenDuringForeignApply checks for a deadlock: a transaction
// holds the store's lock, for which a foreign entry waits.
func TestTransactionOpenDuringForeignApply(t *testing.T) {
	d, other := newManualFSM(), newManualFSM()
	theirs, _ := other.propose("b", "theirs")
	applied := make(chan any)
	err := d.fsm.store.Update(func(tx store.Tx) error {
		go func() { applied <- d.apply(&pendingEntry{log: theirs.log}) }()
		eventually(t, 5*time.Second, "the foreign entry waits", func() bool {
			d.mu.Lock()
			defer d.mu.Unlock()
			return d.applying
		})
		return store.CreateService(tx, service("a", "mine"))
	})
	if !errors.Is(err, ErrStale) {
		t.Errorf("the write returned %v, want ErrStale", err)
	}
	if r := <-applied; r != nil {
		t.Errorf("applying the foreign entry: %v", r)
	}
	if got := names(d.fsm.store); len(got) != 1 || got["b"] != "theirs" {
		t.Errorf("wrong services %v", got)
	}
}

func TestNotLeading(t *testing.T) {
	d := newManualFSM()
	d.accept(false)
	err := d.fsm.store.Update(func(tx store.Tx) error { return store.CreateService(tx, service("a", "web")) })
	if !errors.Is(err, ErrNotLeader) || status.Code(err) != codes.Unavailable {
		t.Errorf("the write returned %v, want ErrNotLeader", err)
	}
	d.fsm.store.View(func(tx store.ReadTx) {
		if store.GetService(tx, "a") != nil {
			t.Error("the service was written")
		}
	})
}
