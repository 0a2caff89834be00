// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/traffic"
)

// expect checks, after all polls and timeouts, which tasks of other nodes get traffic.
func (n *simulatedNode) expect(when string, want ...string) {
	n.sim.t.Helper()
	time.Sleep(time.Minute)
	var got []string
	for taskID, c := range n.choices() {
		if c.Serves() && c.Address == condition.Live {
			got = append(got, taskID)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		n.sim.t.Errorf("%s: traffic goes to %v, want %v", when, got, want)
	}
}

// editOwn changes a copy of the node's backends.
func (n *simulatedNode) editOwn(edit func([]traffic.Backend) []traffic.Backend) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.own = edit(slices.Clone(n.own))
	n.changed.Notify()
}

func TestSilenceIsNotDeath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := simulate(t, "a", "b", "w")
		a, b, w := s.start("a", nil, "m"), s.start("b", nil, "m"), s.start("w", nil, "m")
		onA, onB := s.addTask(a, "web", true), s.addTask(b, "web", true)
		a.setServing(s.addTask(a, "web", true), false)
		update(t, s.store, func(tx store.Tx) error {
			n := store.GetNode(tx, "a")
			n.Status.State = api.NodeStatus_DOWN
			return store.UpdateNode(tx, n)
		})
		w.expect("a is down, but answers", onA, onB)
		if nodes, _ := w.exchange.Confirmer.Nodes(); len(nodes) != 4 {
			t.Errorf("withdrawals are confirmed only by %v", nodes)
		}
		a.hangs.Store(true)
		w.expect("a is lost", onB)
		b.hangs.Store(true)
		w.expect("all are silent", onA, onB)
		s.addTask(w, "web", true)
		w.expect("a successor serves")
		a.hangs.Store(false)
		w.expect("a answers again", onA)
	})
}

func TestVerdictsNeedNoManager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := simulate(t, "a", "w")
		a, w := s.start("a", nil, "m"), s.start("w", nil, "m")
		task := s.addTask(a, "web", true)
		w.expect("the task runs", task)
		m.hangs.Store(true)
		w.expect("the manager is gone", task)
		for _, serving := range []bool{false, true} {
			a.setServing(task, serving)
			if synctest.Wait(); w.serves(task) != serving {
				t.Errorf("the other worker does not know at once that serving is %t", serving)
			}
		}
	})
}

// The order to stop a task reaches a node that was cut off before its directory and its polls have caught up.
func TestReturningNodeAwaitsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := simulate(t, "w", "other")
		w, other := s.start("w", nil, "m"), s.start("other", nil, "m")
		old := s.addTask(w, "web", true)
		s.addTask(m, "db", true)
		s.addTask(other, "db", true)
		settle()
		m.hangs.Store(true)
		other.hangs.Store(true)
		time.Sleep(time.Minute)
		next := s.addTask(other, "web", true)
		update(t, s.store, func(tx store.Tx) error { return store.DeleteTask(tx, old) })
		w.editOwn(func(own []traffic.Backend) []traffic.Backend { own[0].Stage = traffic.Draining; return own })
		confirmed := loop.Go(func() {
			if err := w.exchange.Confirm(t.Context()); err != nil || !w.serves(next) {
				t.Errorf("confirmed with %v; the successor serves: %t", err, w.serves(next))
			}
		})
		for _, n := range []*simulatedNode{m, other} {
			time.Sleep(time.Minute)
			n.hangs.Store(false)
		}
		if !loop.Wait(t.Context(), confirmed, time.Minute) {
			t.Error("not confirmed")
		}
	})
}

func TestRestartWithoutManager(t *testing.T) {
	for _, manager := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s, m := simulate(t, "a", "w")
			a := s.start("a", nil, "m")
			ends, removed, stays := s.addTask(a, "web", true), s.addTask(a, "web", true), s.addTask(a, "web", true)
			var stored *store.MemoryStore
			if s.file = filepath.Join(t.TempDir(), "routes.json"); manager {
				stored = s.store
			}
			w := s.start("w", stored, "m")
			w.expect("at first", ends, removed, stays)
			m.hangs.Store(true)
			s.loaded = make(chan struct{})
			a.editOwn(func(own []traffic.Backend) []traffic.Backend { return own[1:] })
			for range 2 {
				w.stop()
				w = s.start("w", stored, "m")
				w.expect("after a restart", removed, stays)
			}
			update(t, s.store, func(tx store.Tx) error { return store.DeleteTask(tx, removed) })
			m.hangs.Store(false)
			close(s.loaded)
			w.expect("with a leader", stays)
		})
	}
}

func TestPromotedNodeKeepsVerdicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := simulate(t, "a", "w")
		a := s.start("a", nil, "m")
		withdrawn, serving := s.addTask(a, "web", true), s.addTask(a, "web", true)
		s.file = filepath.Join(t.TempDir(), "routes.json")
		w := s.start("w", nil, "m")
		a.setServing(withdrawn, false)
		w.expect("as a worker", serving)
		w.stop()
		a.hangs.Store(true)
		s.promoted, s.loaded = true, make(chan struct{})
		w = s.start("w", s.store, "m")
		time.Sleep(restoreAfter / 2)
		close(s.loaded)
		synctest.Wait()
		if w.serves(withdrawn) || !w.serves(serving) {
			t.Errorf("before the first poll, the withdrawn task gets traffic: %t, the other: %t", w.serves(withdrawn), w.serves(serving))
		}
	})
}

func TestSavedFiles(t *testing.T) {
	const page = `"Page":{"Nodes":[{"ID":"a"}],"Entries":[{"NodeID":"a","Member":{"TaskID":"t","Serving":true,"Process":true}}]}}`
	for content, want := range map[string][]string{`{"Self":"w",` + page: {"t"}, `{"Self":"other",` + page: nil, `{"Self":"w","Pa`: nil, "": nil} {
		synctest.Test(t, func(t *testing.T) {
			s, m := simulate(t, "w")
			task := s.addTask(m, "web", true)
			s.file = filepath.Join(t.TempDir(), "routes.json")
			if err := os.WriteFile(s.file, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			m.hangs.Store(true)
			w := s.start("w", nil, "m")
			w.expect(content, want...)
			m.hangs.Store(false)
			w.expect("with a manager", task)
		})
	}
}

func TestRestartAvoidsAbsentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := simulate(t, "a", "b", "w")
		a, b := s.start("a", nil, "m"), s.start("b", nil, "m")
		onA, onB := s.addTask(a, "web", true), s.addTask(b, "web", true)
		s.file = filepath.Join(t.TempDir(), "routes.json")
		w := s.start("w", nil, "m")
		a.hangs.Store(true)
		w.expect("a is silent", onB)
		w.stop()
		w = s.start("w", nil, "m")
		time.Sleep(time.Second) // less than a poll's timeout
		if w.serves(onA) || !w.serves(onB) {
			t.Errorf("after a restart, a gets traffic: %t, b: %t", w.serves(onA), w.serves(onB))
		}
		if !w.exchange.Unreported(onA) || w.exchange.Unreported(onB) { // or a stop could rely on a task that a reboot has ended
			t.Errorf("after a restart, the verdicts are %q and %q", w.exchange.Observer.Verdict(onA), w.exchange.Observer.Verdict(onB))
		}
		a.hangs.Store(false)
		w.expect("a answers again", onA, onB)
	})
}
