// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"satld/traffic"
)

var quiet = slog.New(slog.DiscardHandler)

func task(node, id string, running bool) Entry {
	return Entry{NodeID: node, Backend: traffic.Backend{
		ContainerID: id, TaskID: id, ServiceID: "web", Serving: running, Process: running, FailOpen: true,
		Endpoints: []traffic.Endpoint{{NetworkID: "n", Addr: netip.MustParseAddr("10.89.0.9")}},
	}}
}

// beside returns a task on another node as a table shows it, while a task of this node serves.
func beside(t *testing.T, s Settings, p Peer, o Observation, other Entry) (traffic.Backend, Verdict) {
	t.Helper()
	v := &verdicts{settings: s}
	judged, verdict := v.judgeTask(&observed{peer: &p, seen: o}, other)
	w := &world{table: traffic.New(traffic.Config{Logger: quiet})}
	w.putOwn(t, true)
	w.table.SetRemote([]traffic.Backend{judged})
	return w.backend(judged.TaskID), verdict
}

func TestJudge(t *testing.T) {
	s := DefaultSettings()
	off := s
	off.Enabled = false
	node := Peer{ID: "a", Addr: "a:1"}
	down := node
	down.Down = true
	said := func(state State) Observation {
		return Observation{}.Receive(Report{Boot: "b", Seq: 1, Tasks: map[string]State{"t": state}})
	}
	missed := func(o Observation, n int) Observation { o.misses = n; return o }
	for _, c := range []struct {
		name      string
		s         Settings
		n         Peer
		o         Observation
		running   bool
		serving   bool
		unhealthy bool
		verdict   Verdict
	}{
		{"no report, RUNNING", s, node, Observation{}, true, true, false, Unknown},
		{"no report, not RUNNING", s, node, Observation{}, false, false, false, Unknown},
		{"a report without the task", s, node, Observation{}.Receive(Report{Boot: "b", Seq: 1}), true, true, false, Unknown},
		{"serving", s, node, said(Serving), true, true, false, Passes},
		{"serving, but should stop", s, node, said(Serving), false, false, false, Passes},
		{"out takes effect at once", s, node, said(Out), true, false, false, Fails},
		{"unhealthy is a fallback", s, node, said(Unhealthy), true, false, true, Fails},
		{"unhealthy and should stop: no fallback", s, node, said(Unhealthy), false, false, false, Fails},
		{"no longer reported", s, node, said(Serving).Receive(Report{Boot: "b", Seq: 2}), true, false, false, Ended},
		{"nor in later reports", s, node, said(Out).Receive(Report{Boot: "b", Seq: 2}).Receive(Report{Boot: "b", Seq: 3}), true, false, false, Ended},
		{"no longer in a forwarded report", s, node, said(Serving).receiveForwarded(Report{Boot: "b", Seq: 2}), true, false, false, Ended},
		{"not reported by the next daemon", s, node, said(Serving).Receive(Report{Boot: "c", Seq: 1}), true, false, false, Ended},
		{"a forwarded report of another daemon", s, node, said(Serving).receiveForwarded(Report{Boot: "c", Seq: 1}), true, true, false, Unknown},
		{"reported again", s, node, said(Serving).Receive(Report{Boot: "b", Seq: 2}).Receive(Report{Boot: "b", Seq: 3, Tasks: map[string]State{"t": Serving}}), true, true, false, Passes},
		{"one miss is no verdict", s, node, missed(said(Serving), 1), true, true, false, Passes},
		{"two misses are", s, node, missed(said(Serving), 2), true, false, false, Silent},
		{"two misses, no report", s, node, missed(Observation{}, 2), true, false, false, Silent},
		{"down, but answers", s, down, said(Serving), true, true, false, Passes},
		{"down, and one miss", s, down, said(Serving).Missed(), true, false, false, NodeDown},
		{"down, and never heard", s, down, Observation{}, true, false, false, NodeDown},
		{"gating off, whatever is reported", off, node, missed(said(Out), 9), true, true, false, Ungated},
		{"gating off, down", off, down, Observation{}, true, false, false, NodeDown},
	} {
		b, v := beside(t, c.s, c.n, c.o, task("a", "t", c.running))
		if b.Serving != c.serving || b.Unhealthy != c.unhealthy || v != c.verdict {
			t.Errorf("%s: serving %t, unhealthy %t, %s", c.name, b.Serving, b.Unhealthy, v)
		}
	}
}

// An older report of the same daemon changes nothing.
func TestOlderReport(t *testing.T) {
	o := Observation{}.Receive(Report{Boot: "b", Seq: 5, Tasks: map[string]State{"t": Out}})
	if o = o.Receive(Report{Boot: "b", Seq: 4, Tasks: map[string]State{"t": Serving}}); o.report.Tasks["t"] != Out {
		t.Error("an older report took effect")
	}
	if o = o.Receive(Report{Boot: "c", Seq: 1, Tasks: map[string]State{"t": Serving}}); o.report.Tasks["t"] != Serving {
		t.Error("a new daemon's report had no effect")
	}
}

// A forwarded report counts if it is newer, and not from a daemon that was
// replaced. It does not show that the node is alive.
func TestForwardedReport(t *testing.T) {
	report := func(boot string, seq uint64, state State) Report {
		return Report{Boot: boot, Seq: seq, Tasks: map[string]State{"t": state}}
	}
	o := Observation{misses: 1}
	for _, c := range []struct {
		name   string
		heard  Report // by the observer itself; zero is none
		passed Report
		state  State
	}{
		{"nothing is passed on", Report{}, Report{}, ""},
		{"the first word", Report{}, report("b", 4, Out), Out},
		{"newer", Report{}, report("b", 5, Serving), Serving},
		{"older", Report{}, report("b", 4, Out), Serving},
		{"of the daemon before", report("c", 1, Unhealthy), report("b", 6, Serving), Unhealthy},
		{"of the next one", Report{}, report("d", 1, Out), Out},
	} {
		if c.heard.Boot != "" {
			o = o.Receive(c.heard)
			o.misses = 1
		}
		if o = o.receiveForwarded(c.passed); o.report.Tasks["t"] != c.state || o.misses != 1 {
			t.Errorf("%s: %q, %d misses", c.name, o.report.Tasks["t"], o.misses)
		}
	}
	// Reports of the node itself always count.
	if o = o.Receive(report("c", 2, Serving)); o.report.Tasks["t"] != Serving || o.misses != 0 {
		t.Errorf("of the node itself: %+v", o)
	}
}

// TestReportNumbers checks that a report gets a new number exactly when its
// content changed.
func TestReportNumbers(t *testing.T) {
	serving := true
	own := func() ([]traffic.Backend, <-chan struct{}) {
		return []traffic.Backend{{TaskID: "t", Serving: serving, Process: true}}, nil
	}
	life := NewReportSequence("b")
	var got []string
	for _, serving = range []bool{true, true, false, false, true} {
		r, _ := life.Current(own)
		got = append(got, fmt.Sprint(r.Seq, r.Tasks["t"]))
	}
	if want := []string{"1serving", "1serving", "2out", "2out", "3serving"}; !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

// TestReportsInOrder checks that a report with a larger number is never based
// on an older look, even if several are made at a time.
func TestReportsInOrder(t *testing.T) {
	var looked atomic.Uint64
	own := func() ([]traffic.Backend, <-chan struct{}) {
		return []traffic.Backend{{TaskID: fmt.Sprint(looked.Add(1))}}, nil
	}
	life := NewReportSequence("b")
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 200 {
				r, _ := life.Current(own)
				if r.Boot != "b" || r.Tasks[fmt.Sprint(r.Seq)] == "" { // the nth look is the nth report
					t.Errorf("%+v", r)
				}
			}
		})
	}
	wg.Wait()
}

// world is a directory, a fake peer, and the table that gets their backends.
type world struct {
	table *traffic.Table

	mu      sync.Mutex
	peers   []Peer
	tasks   []Entry
	changed chan struct{}
	answer  Report
	err     error
	asked   []time.Time
}

func (w *world) set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	close(w.changed)
	w.changed = make(chan struct{})
}

func (w *world) observer(s Settings) *Observer {
	w.changed, w.table = make(chan struct{}), traffic.New(traffic.Config{Logger: quiet})
	have := make(Items)
	return &Observer{
		Settings: s, Log: quiet,
		Changes: func(map[string]Report) (Items, <-chan struct{}) {
			w.mu.Lock()
			defer w.mu.Unlock()
			change := itemsOf(w.peers, w.tasks).Replacing(have)
			have.Apply(change)
			return change, w.changed
		},
		Ask: func(context.Context, Peer) (Report, error) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.asked = append(w.asked, time.Now())
			return w.answer, w.err
		},
		OnJudged: func(u Update) { w.table.UpdateRemote(u.Changed, u.Gone) },
	}
}

// itemsOf returns a directory of nodes and tasks.
func itemsOf(peers []Peer, tasks []Entry) Items {
	items := make(Items)
	for _, p := range peers {
		items[Key{KindNode, p.ID}] = Value{Node: &p}
	}
	for _, t := range tasks {
		e := &Entry{NodeID: t.NodeID, Backend: t.Backend}
		items[e.Key()] = Value{Entry: e}
	}
	return items
}

// putOwn gives this node a task of the same service.
func (w *world) putOwn(t *testing.T, serving bool) {
	t.Helper()
	if err := w.table.Put(t.Context(), task("here", "own", serving).Backend); err != nil {
		t.Fatal(err)
	}
}

// backend returns a task with the table's choice, or the zero value.
func (w *world) backend(id string) traffic.Backend {
	for _, b := range w.table.Backends() {
		if b.TaskID == id {
			return b
		}
	}
	return traffic.Backend{}
}

func (w *world) serves(id string) bool { return w.backend(id).Serving }

func TestObserver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w := &world{peers: []Peer{{ID: "a", Addr: "a:1"}}, tasks: []Entry{task("a", "t", true)}}
		w.answer = Report{Boot: "b", Seq: 1, Tasks: map[string]State{"t": Serving}}
		o := w.observer(DefaultSettings())
		go o.Run(ctx)
		synctest.Wait()
		begun := time.Now()
		if !w.serves("t") || o.Verdict("t") != Passes || len(w.asked) != 1 {
			t.Fatalf("at the start: %v, %q, asked %d times", w.table.Backends(), o.Verdict("t"), len(w.asked))
		}
		// A report takes effect at once, long before the next request.
		if err := o.Receive(ctx, "a", Report{Boot: "b", Seq: 2, Tasks: map[string]State{"t": Out}}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if w.serves("t") || time.Since(begun) != 0 {
			t.Error("what the node said did not take effect at once")
		}
		// The answer to the next request is older, and changes nothing.
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if w.serves("t") || len(w.asked) != 2 {
			t.Errorf("after an older answer: serving %t, asked %d times", w.serves("t"), len(w.asked))
		}
		w.set(func() { w.answer.Seq = 3 })
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if !w.serves("t") {
			t.Error("a newer answer had no effect")
		}
		// One miss is no verdict, but two are, although the only task keeps its traffic. An answer makes up for both.
		w.set(func() { w.err = errors.New("no answer") })
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if o.Verdict("t") != Passes {
			t.Error("one miss took the task out")
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if !w.serves("t") || o.Verdict("t") != Silent {
			t.Errorf("two misses: %q", o.Verdict("t"))
		}
		w.set(func() { w.err = nil })
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if o.Verdict("t") != Passes {
			t.Error("an answer did not bring it back")
		}
		// A node that is Down is still asked.
		w.set(func() { w.peers = []Peer{{ID: "a", Addr: "a:1", Down: true}}; w.asked = nil })
		time.Sleep(time.Minute)
		synctest.Wait()
		if o.Verdict("t") != Passes || len(w.asked) == 0 {
			t.Errorf("down: serving %t, asked %d times", w.serves("t"), len(w.asked))
		}
	})
}

// At most Concurrency requests are open at a time, each for at most its
// timeout.
func TestManyNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w := &world{}
		for i := range 100 {
			id := string(rune('a' + i))
			w.peers, w.tasks = append(w.peers, Peer{ID: id, Addr: "x"}), append(w.tasks, task(id, id, true))
		}
		o := w.observer(DefaultSettings())
		var mu sync.Mutex
		now, most, all := 0, 0, 0
		o.Ask = func(ctx context.Context, _ Peer) (Report, error) {
			mu.Lock()
			now++
			all++
			most = max(most, now)
			mu.Unlock()
			<-ctx.Done() // no peer answers
			mu.Lock()
			now--
			mu.Unlock()
			return Report{}, ctx.Err()
		}
		go o.Run(ctx)
		time.Sleep(14 * time.Second) // 100 nodes, 16 at a time, 2 s each
		synctest.Wait()
		if most != 16 || all < 100 {
			t.Errorf("%d at a time, %d in all", most, all)
		}
	})
}

func TestGatingOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w := &world{peers: []Peer{{ID: "a", Addr: "a:1"}}, tasks: []Entry{task("a", "t", true)}}
		o := w.observer(Settings{Interval: time.Second})
		go o.Run(ctx)
		time.Sleep(time.Minute)
		synctest.Wait()
		if !w.serves("t") || len(w.asked) != 0 || o.Verdict("t") != Ungated {
			t.Errorf("serving %t, asked %d times, %q", w.serves("t"), len(w.asked), o.Verdict("t"))
		}
	})
}

// A change reaches every manager once: at once if it answers, otherwise as soon
// as it does.
func TestReporter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		table := traffic.New(traffic.Config{})
		var mu sync.Mutex
		heard := map[string][]Report{}
		dead := map[string]bool{"bad": true}
		reporter := &Reporter{Sequence: NewReportSequence("b"), Own: table.LocalBackends, Log: quiet,
			Managers: func() []string { return []string{"good", "bad"} },
			Send: func(ctx context.Context, addr string, r Report) error {
				mu.Lock()
				gone := dead[addr]
				mu.Unlock()
				if gone {
					<-ctx.Done()
					return ctx.Err()
				}
				mu.Lock()
				defer mu.Unlock()
				heard[addr] = append(heard[addr], r)
				return nil
			}}
		go reporter.Run(ctx)
		synctest.Wait()
		begun := time.Now()
		b := task("here", "t", true).Backend
		if err := table.Put(ctx, b); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		last := func(addr string) Report {
			mu.Lock()
			defer mu.Unlock()
			if len(heard[addr]) == 0 {
				return Report{}
			}
			return heard[addr][len(heard[addr])-1]
		}
		if last("good").Tasks["t"] != Serving || time.Since(begun) > 0 {
			t.Errorf("told %v after %v", heard, time.Since(begun))
		}
		time.Sleep(30 * time.Second)
		synctest.Wait()
		if n := len(heard["good"]); n != 2 { // at the start, and the change
			t.Errorf("told %d times", n)
		}
		mu.Lock()
		dead["bad"] = false
		mu.Unlock()
		time.Sleep(4 * time.Second)
		synctest.Wait()
		if last("bad").Tasks["t"] != Serving {
			t.Error("the manager that is back was not told")
		}
		if a := last("good"); a.Boot != "b" || a.Seq == 0 {
			t.Errorf("%+v", a)
		}
		cancel()
		synctest.Wait()
	})
}
