// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/util/loop"
)

// machine is what may be wrong with a node of a simulated cluster.
type machine struct {
	lost    bool      // no packet arrives or leaves
	stalled time.Time // until then its daemon does nothing, but its kernel works
	dead    bool      // its daemon does not run
	old     bool      // its release has no Detector
}

// simulation is a cluster of detectors on a simulated network.
type simulation struct {
	page      LatestPage
	detectors map[string]*Detector

	mu        sync.Mutex
	machines  map[string]machine
	cut       [2]string // these two do not reach each other
	loss      float64   // of packets, in each direction
	roundTrip time.Duration
	random    *rand.Rand
	calls     int
	raised    []string // each suspicion so far
}

func name(i int) string { return fmt.Sprintf("n%03d", i) }

func simulate(t *testing.T, n int, old ...string) *simulation {
	s := &simulation{detectors: map[string]*Detector{}, machines: map[string]machine{}, roundTrip: time.Millisecond, random: rand.New(rand.NewPCG(1, 2))}
	var ids []string
	for i := range n {
		self := name(i)
		ids = append(ids, self)
		if s.machines[self] = (machine{old: slices.Contains(old, self)}); s.machines[self].old {
			continue
		}
		s.detectors[self] = &Detector{
			Self: self, Log: quiet, holdUp: func() { s.resume(self) },
			Nodes: func() ([]Peer, <-chan struct{}) { p, changed := s.page.Get(); return p.Nodes, changed },
			Ping: func(ctx context.Context, p Peer) (bool, error) {
				err := s.call(ctx, self, p.ID)
				return err == nil && s.detectors[p.ID] != nil, err
			},
			Knock: func(ctx context.Context, p Peer) bool {
				defer s.resume(self)
				s.resume(self)
				return s.exchange(ctx, self, p.ID, time.Second)
			},
			Alert: func(ctx context.Context, to Peer, suspect string) error {
				err := s.call(ctx, self, to.ID)
				if d := s.detectors[to.ID]; err == nil && d != nil {
					d.Check(suspect)
				}
				return err
			},
		}
	}
	s.page.Set(pageOf(ids...))
	for self, d := range s.detectors {
		go d.Run(t.Context())
		go func() {
			for t.Context().Err() == nil {
				suspects, changed := d.Suspects()
				s.set(func() {
					for id := range suspects {
						s.raised = append(s.raised, self+" suspects "+id)
					}
				})
				select {
				case <-changed:
				case <-t.Context().Done():
				}
			}
		}()
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // until all stalls are over
	time.Sleep(3 * time.Second)
	return s
}

func (s *simulation) set(f func()) { s.mu.Lock(); defer s.mu.Unlock(); f() }

func (s *simulation) machine(id string) (m machine) { s.set(func() { m = s.machines[id] }); return m }

func (s *simulation) change(id string, m machine) { s.set(func() { s.machines[id] = m }) }

// resume waits until a node's daemon is no longer stalled.
func (s *simulation) resume(id string) { time.Sleep(time.Until(s.machine(id).stalled)) }

// exchange sends a packet until it is answered, with the back-off of TCP.
func (s *simulation) exchange(ctx context.Context, from, to string, retry time.Duration) bool {
	for ; ; retry *= 2 {
		var arrives bool
		var roundTrip time.Duration
		s.set(func() {
			s.calls++
			arrives = !s.machines[from].lost && !s.machines[to].lost && s.cut != [2]string{from, to} && s.cut != [2]string{to, from} &&
				s.random.Float64() >= s.loss && s.random.Float64() >= s.loss
			roundTrip = s.roundTrip
		})
		if arrives {
			return loop.Sleep(ctx, roundTrip)
		}
		if !loop.Sleep(ctx, retry) {
			return false
		}
	}
}

// call is an exchange between two daemons.
func (s *simulation) call(ctx context.Context, from, to string) error {
	if !loop.Sleep(ctx, time.Until(s.machine(from).stalled)) || !s.exchange(ctx, from, to, 200*time.Millisecond) ||
		!loop.Sleep(ctx, time.Until(s.machine(to).stalled)) {
		return ctx.Err()
	}
	if s.machine(to).dead {
		return errors.New("connection refused")
	}
	return nil
}

// expect checks whom the healthy nodes suspect.
func (s *simulation) expect(t *testing.T, when string, want ...string) {
	t.Helper()
	synctest.Wait()
	for id, d := range s.detectors {
		if suspects, _ := d.Suspects(); s.machine(id) == (machine{}) && !slices.Equal(slices.Sorted(maps.Keys(suspects)), want) {
			t.Fatalf("%s: %s suspects %v, want %v", when, id, suspects, want)
		}
	}
}

// Every node suspects a lost machine within 1.7 s, whenever it is lost and however large the
// cluster is. That leaves time to write the packet filter.
func TestLostMachine(t *testing.T) {
	for _, c := range []struct {
		nodes     int
		lost, old []string
	}{
		{nodes: 2, lost: []string{"n001"}},
		{nodes: 3, lost: []string{"n000"}},
		{nodes: 50, lost: []string{"n017"}},
		{nodes: 9, lost: []string{"n003", "n004"}},
		{nodes: 9, lost: []string{"n005"}, old: []string{"n002", "n003", "n004"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := simulate(t, c.nodes, c.old...)
			for phase := time.Duration(0); phase < pingInterval; phase += 31 * time.Millisecond {
				for _, id := range c.lost {
					s.change(id, machine{lost: true})
				}
				time.Sleep(1700 * time.Millisecond)
				s.expect(t, fmt.Sprint(c), c.lost...)
				for _, id := range c.lost {
					s.change(id, machine{})
				}
				time.Sleep(5*time.Second + phase)
				s.expect(t, "after the return")
			}
		})
	}
}

// The ping that ends an outage has waited for it, which must not count as a long round trip.
func TestLostAgainAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulate(t, 2)
		s.change("n001", machine{lost: true})
		time.Sleep(2 * time.Second)
		_, returned := s.detectors["n000"].Suspects()
		s.change("n001", machine{})
		<-returned
		s.change("n001", machine{lost: true})
		time.Sleep(1700 * time.Millisecond)
		s.expect(t, "lost again", "n001")
	})
}

// Alerts go to a node's old address.
func TestMovedNodeWatchesMore(t *testing.T) {
	for addr, want := range map[string]int{"old": watchers, "new": 4} {
		synctest.Test(t, func(t *testing.T) {
			nodes := []Peer{{ID: "a", Addr: "old"}, {ID: "b"}, {ID: "c"}, {ID: "d"}, {ID: "e"}}
			knocked := make(chan string, len(nodes))
			d := &Detector{
				Self: "a", Addr: addr, Log: quiet,
				Nodes: func() ([]Peer, <-chan struct{}) { return nodes, nil },
				Knock: func(_ context.Context, p Peer) bool { knocked <- p.ID; return true },
			}
			go func() { _ = d.Run(t.Context()) }()
			if synctest.Wait(); len(knocked) != want {
				t.Errorf("at the %s address it watches %d nodes, want %d", addr, len(knocked), want)
			}
		})
	}
}

// A suspicion ends when the machine answers, also without its daemon, or when the node is down.
func TestSuspicionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulate(t, 5)
		s.change("n002", machine{lost: true})
		time.Sleep(2 * time.Second)
		s.change("n002", machine{dead: true})
		time.Sleep(time.Minute)
		s.expect(t, "without its daemon")
		s.change("n002", machine{lost: true})
		time.Sleep(2 * time.Second)
		s.expect(t, "lost again", "n002")
		page := pageOf("n000", "n001", "n002", "n003", "n004")
		page.Nodes[2].Down = true
		s.page.Set(page)
		s.expect(t, "down")
	})
}

func TestNoFalseSuspicion(t *testing.T) {
	for name, trouble := range map[string]func(s *simulation){
		"2 % loss": func(s *simulation) { s.set(func() { s.loss = 0.02 }); time.Sleep(time.Hour) },
		"restart":  func(s *simulation) { s.change("n001", machine{dead: true}); time.Sleep(time.Minute) },
		"stalls of a node that watches and is watched": func(s *simulation) {
			for d := 50 * time.Millisecond; d < 20*time.Second; d += d / 4 {
				s.change("n001", machine{stalled: time.Now().Add(d)})
				time.Sleep(d + 170*time.Millisecond)
			}
		},
		"false alert": func(s *simulation) { s.detectors["n000"].Check("n003"); s.detectors["n000"].Check("unknown") },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := simulate(t, 4)
			trouble(s)
			time.Sleep(5 * time.Second)
			s.set(func() {
				if len(s.raised) > 0 {
					t.Errorf("%s: %v", name, s.raised)
				}
			})
		})
	}
}

// Time in which the observer itself was held up does not count against another node.
func TestObserverHeldUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stalls atomic.Int32
		d := &Detector{
			Knock: func(context.Context, Peer) bool { return stalls.Load() > 3*knocks },
			holdUp: func() {
				if stalls.Add(1) <= 3*knocks {
					time.Sleep(time.Second)
				}
			},
		}
		if !d.answers(t.Context(), Peer{}, 0) {
			t.Error("knocks during a stall count as unanswered")
		}
	})
}

// A distant node is suspected only until its round trip is known.
func TestLongRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulate(t, 3)
		s.set(func() { s.roundTrip = 900 * time.Millisecond })
		time.Sleep(10 * time.Second)
		s.set(func() { s.raised = nil })
		time.Sleep(time.Minute)
		s.set(func() {
			if len(s.raised) > 0 {
				t.Error(s.raised)
			}
		})
	})
}

// A watcher that alone cannot reach a node convinces no other.
func TestAlertIsChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulate(t, 6)
		s.set(func() { s.cut = [2]string{"n000", "n001"} })
		time.Sleep(time.Minute)
		s.set(func() {
			if !slices.Equal(s.raised, []string{"n000 suspects n001"}) {
				t.Error(s.raised)
			}
		})
	})
}

// A node's calls do not depend on the size of the cluster.
func TestWatchingScales(t *testing.T) {
	for _, n := range []int{3, 200} {
		synctest.Test(t, func(t *testing.T) {
			s := simulate(t, n)
			s.set(func() { s.calls = 0 })
			time.Sleep(10 * time.Second)
			s.set(func() {
				if each := s.calls / n; each < 70 || each > 80 {
					t.Errorf("%d nodes: %d calls of each in 10 s", n, each)
				}
			})
		})
	}
}

// A suspected task gets traffic again as soon as it is the last one that serves.
func TestSuspectIsLastResort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{peers: []Peer{{ID: "a"}}, tasks: []Entry{task("a", "t", true)}}
		o := w.observer(DefaultSettings())
		o.Suspects = func() (map[string]bool, <-chan struct{}) { return map[string]bool{"a": true}, nil }
		go o.Run(t.Context())
		for _, serving := range []bool{true, false, true} {
			w.putOwn(t, serving)
			synctest.Wait()
			if w.serves("t") == serving || !o.Unreachable("a") {
				t.Errorf("own task serves: %t; the suspected one: %t, %s", serving, w.serves("t"), o.Verdict("t"))
			}
		}
	})
}

// Connections to a node that is down are reset while its machine is away, but not after it has returned without its daemon.
func TestReturnedMachineIsNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{peers: []Peer{{ID: "a", Addr: "a:1"}}, tasks: []Entry{task("a", "t", true)}, err: context.DeadlineExceeded}
		o := w.observer(DefaultSettings())
		w.putOwn(t, true)
		away, lost := true, func() bool { return w.backend("t").Lost }
		o.Suspects = func() (map[string]bool, <-chan struct{}) {
			w.mu.Lock()
			defer w.mu.Unlock()
			return map[string]bool{"a": away}, w.changed
		}
		go o.Run(t.Context())
		synctest.Wait()
		w.set(func() { w.peers = []Peer{{ID: "a", Addr: "a:1", Down: true}} })
		if synctest.Wait(); !lost() || o.Verdict("t") != NodeDown {
			t.Errorf("while it is away: lost %t, %s", lost(), o.Verdict("t"))
		}
		w.set(func() { away = false })
		if synctest.Wait(); lost() || o.Verdict("t") != NodeDown {
			t.Errorf("after its return: lost %t, %s", lost(), o.Verdict("t"))
		}
	})
}
