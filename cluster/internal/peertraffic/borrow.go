// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"satld/cluster/peers"
	"satld/internal/util/loop"
)

const (
	staleCheck = 500 * time.Millisecond
	// borrowAfter is how long another manager must be current while this one is not. After an election, one is always first.
	borrowAfter = 2 * time.Second
	// returnAfter is how long the store may take to catch up once it has a leader, which retries with a back-off of up to 10 s.
	returnAfter = 15 * time.Second
)

// changes is the type of Observer.Changes.
type changes = func(reported map[string]peers.Report) (peers.Items, <-chan struct{})

// loan is the directory of another manager.
type loan struct {
	pending
	index atomic.Uint64 // see peers.Part
	// replaces is the highest index of a directory that the loan may replace. It exceeds index if the lender has
	// accepted a higher Request.MinIndex, as after a restore.
	replaces atomic.Uint64
}

// borrowWhileStale makes a manager route by another one's directory whenever its own store is stale, until ctx
// is done. Otherwise a broken link to the leader would leave its ports without a task after an update.
func (t *Exchange) borrowWhileStale(ctx context.Context) error {
	for loop.Sleep(ctx, staleCheck) {
		if t.Stale() && len(t.Managers()) > 0 {
			if err := t.borrow(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// borrow follows other managers until this one's store is the better source again.
func (t *Exchange) borrow(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	loan, ended := new(loan), make(chan error, 1)
	f := t.newBorrower(loan)
	go func() { ended <- f.Run(ctx) }()
	for failed, stale := time.Now(), time.Now(); loop.Sleep(ctx, staleCheck); {
		if !f.Current() {
			failed = time.Now()
		}
		if t.Stale() {
			stale = time.Now()
		} else if t.loan.Load() == nil {
			break
		} else if due := !f.Current() || time.Since(stale) >= returnAfter; due && t.reaches(ctx, loan.index.Load()) {
			break
		}
		notOlder := loan.replaces.Load() >= t.routesIndex()
		if time.Since(failed) >= borrowAfter && notOlder && t.loan.CompareAndSwap(nil, loan) {
			t.Log.Info("the store may be out of date: using the routes of another manager")
			t.pending.changed.Notify()
		}
	}
	cancel()
	t.loan.Store(nil)
	t.pending.changed.Notify()
	return <-ended
}

// newBorrower returns a follower that reads only from other managers that are not stale.
func (t *Exchange) newBorrower(loan *loan) *peers.Follower {
	f, turn := t.newFollower(), 0
	around := &detour{t: t}
	f.Ask = func(ctx context.Context, addr string, r peers.Request) (peers.Part[peers.Item], error) {
		r.Current, r.MinIndex = true, max(t.routesIndex(), loan.index.Load())
		ask := t.askManager
		if t.managerLost(addr) {
			ask = around.askAnyNode
		}
		part, err := ask(ctx, addr, r)
		if err == nil && !part.More {
			loan.index.Store(part.Index)
			loan.replaces.Store(max(part.Index, r.MinIndex))
		}
		return part, err
	}
	f.Select = func(except ...string) (string, error) {
		others := slices.DeleteFunc(slices.Sorted(slices.Values(t.Managers())), func(addr string) bool {
			return slices.Contains(except, addr)
		})
		if direct := slices.DeleteFunc(slices.Clone(others), t.managerLost); len(direct) > 0 {
			others = direct
		}
		if len(others) == 0 {
			return "", errors.New("there is no other manager")
		}
		turn++
		return others[turn%len(others)], nil
	}
	f.OnChange = func(change peers.Items) {
		loan.add(change)
		t.pending.changed.Notify()
	}
	return f
}

// withLoans returns the changes of the borrowed directory while there is one, and otherwise those of the manager's own.
func (t *Exchange) withLoans(own changes) changes {
	var source *loan // nil: own
	owned, borrowed := peers.Items{}, peers.Items{}
	return func(reported map[string]peers.Report) (peers.Items, <-chan struct{}) {
		change, changed := own(reported)
		loan, lent := t.loan.Load(), peers.Items(nil)
		if loan != nil {
			lent, _ = loan.take()
		}
		if loan != source && lent != nil { // the first change is the whole directory
			source, lent = loan, lent.Replacing(owned).Replacing(borrowed)
		}
		for k, v := range change {
			owned.Set(k, v)
		}
		switch {
		case source == nil:
		case loan == nil:
			source, change, borrowed = nil, maps.Clone(owned).Replacing(borrowed), peers.Items{}
		default:
			for k, v := range lent {
				borrowed.Set(k, v)
			}
			change = lent
		}
		return change, changed
	}
}
