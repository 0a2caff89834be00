// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/peers"
	"satld/internal/store/storewatch"
)

// replicas are managers with a store each, which a test advances separately. At each index, another task is the only one.
type replicas struct{ *simulation }

func newReplicas(t *testing.T) replicas { return replicas{&simulation{t: t}} }

func (r replicas) manager(id string, index uint64, others ...string) *simulatedNode {
	stored := newStore(r.t)
	update(r.t, stored, func(tx store.Tx) error { return store.CreateNode(tx, storedNode("a")) })
	n := r.start(id, stored, others...)
	synctest.Wait()
	n.advance(index)
	return n
}

func taskAt(index uint64) string { return fmt.Sprint("task-", index) }

// advance replaces the task in a manager's store.
func (n *simulatedNode) advance(index uint64) {
	task := storedTask(taskAt(index), "web", "a")
	task.Networks = attachment("n", netip.AddrFrom4([4]byte{10, 0, 0, byte(index)}))
	n.commit(index, func(tx store.Tx) error {
		old, err := store.FindTasks(tx, store.All)
		for _, t := range old {
			err = errors.Join(err, store.DeleteTask(tx, t.ID))
		}
		return errors.Join(err, store.CreateTask(tx, task))
	})
}

// commit applies an entry of the log.
func (n *simulatedNode) commit(index uint64, change func(store.Tx) error) {
	n.exchange.Store.WatchQueue().Publish(storewatch.EventBegin{Index: index})
	update(n.sim.t, n.exchange.Store, change)
	n.index.Store(index)
	synctest.Wait()
}

// expectIndex checks that a node routes by the state at an index, after all polls and timeouts.
func (n *simulatedNode) expectIndex(when string, index uint64) {
	n.sim.t.Helper()
	time.Sleep(2 * time.Minute)
	if synctest.Wait(); !n.exchange.held.has(taskAt(index)) {
		n.sim.t.Errorf("%s: node %s lacks the task of index %d", when, n.exchange.Self, index)
	}
}

// switchTo makes a worker lose its manager, and know only another one.
func (n *simulatedNode) switchTo(from, to *simulatedNode) {
	n.exchange.Remotes.Remove(api.Peer{Addr: from.exchange.Self})
	n.exchange.Remotes.Observe(api.Peer{Addr: to.exchange.Self}, 1)
	from.hangs.Store(true)
}

func TestManagerBorrowsNothingOlder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplicas(t)
		lender, m := r.manager("lender", 10), r.manager("m", 11, "lender")
		lender.thawed.Store(true)
		m.stale.Store(true)
		m.expectIndex("beside a thawed manager", 11)
		lender.advance(12)
		m.expectIndex("after the other has caught up", 12)
	})
}

// The store can pass a loan between its first read and its use.
func TestOvertakenLoanIsNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplicas(t)
		lender, m := r.manager("lender", 10), r.manager("m", 10, "lender")
		lender.thawed.Store(true)
		m.stale.Store(true)
		time.Sleep(borrowAfter / 2)
		m.advance(11)
		m.expectIndex("with an older loan", 11)
	})
}

func TestManagerKeepsLoanUntilItsStoreHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplicas(t)
		lender, m := r.manager("lender", 12), r.manager("m", 10, "lender")
		m.stale.Store(true)
		m.expectIndex("without a leader", 12)
		lender.hangs.Store(true)
		m.thawed.Store(true)
		m.stale.Store(false)
		m.expectIndex("with a leader, but behind", 12)
		m.advance(13)
		m.expectIndex("after catching up", 13)
	})
}

func TestWorkerTakesNothingOlder(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newReplicas(t)
			ahead, behind := r.manager("ahead", 11), r.manager("behind", 10)
			behind.thawed.Store(true)
			r.file = filepath.Join(t.TempDir(), "routes.json")
			w := r.start("w", nil, "ahead")
			w.expectIndex("at first", 11)
			if w.switchTo(ahead, behind); restarts {
				w.stop()
				w = r.start("w", nil, "behind")
			}
			w.expectIndex("with a thawed manager", 11)
			behind.advance(12)
			w.expectIndex("after that has caught up", 12)
		})
	}
}

// After a restore or a forced new cluster, the log continues from a lower index.
func TestRoutesFollowRestoredStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplicas(t)
		lost, restored := r.manager("lost", 90), r.manager("restored", 10)
		w, m := r.start("w", nil, "lost"), r.manager("m", 90, "restored")
		w.expectIndex("at first", 90)
		w.switchTo(lost, restored)
		m.stale.Store(true)
		for _, index := range []uint64{11, 12} {
			restored.advance(index)
			w.expectIndex("after the restore", index)
			m.expectIndex("after the restore", index)
		}
	})
}

// Without a leader, a manager still passes reports on to workers whose routes it has.
func TestUnrelatedWritesExcludeNoManager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplicas(t)
		lost, survivor := r.manager("lost", 10), r.manager("survivor", 10)
		lost.commit(11, func(tx store.Tx) error { return store.CreateConfig(tx, &api.Config{ID: "c"}) })
		w := r.start("w", nil, "lost")
		w.expectIndex("at first", 10)
		survivor.stale.Store(true)
		w.switchTo(lost, survivor)
		time.Sleep(time.Minute)
		// A refused read is repeated at once, and an accepted one waits for a change.
		before := survivor.reads.Load()
		time.Sleep(peers.DirectoryWait)
		if reads := survivor.reads.Load() - before; reads != 1 {
			t.Errorf("the worker does not follow the survivor: %d reads", reads)
		}
	})
}
