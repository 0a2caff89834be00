// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"satld/traffic"
)

// confirmer returns a Confirmer for the stopping task "t". Its nodes are those of the page.
func confirmer(page *LatestPage, send func(ctx context.Context, node string) (Receipt, error)) *Confirmer {
	return &Confirmer{
		Report: func() Report { return Report{Stages: map[string]traffic.Stage{"t": traffic.Draining}} },
		Nodes:  func() ([]Peer, <-chan struct{}) { p, changed := page.Get(); return p.Nodes, changed },
		Send:   func(ctx context.Context, p Peer, _ Report) (Receipt, error) { return send(ctx, p.ID) },
	}
}

func pageOf(nodes ...string) (p Page) {
	for _, id := range nodes {
		p.Nodes = append(p.Nodes, Peer{ID: id})
	}
	return p
}

func TestConfirm(t *testing.T) {
	wanted := Receipt{Wanted: []string{"t"}}
	for _, c := range []struct {
		name  string
		nodes []string
		took  time.Duration
		err   string
	}{
		{"alone", []string{"hangs"}, 0, ""},
		{"calm", []string{"self", "quick"}, 0, ""},
		{"slow packet filter", []string{"self", "quick", "slow"}, 3 * time.Second, ""},
		{"just started", []string{"self", "new"}, 0, ""},
		{"lost meanwhile", []string{"self", "lost"}, time.Second, ""},
		{"no answer", []string{"self", "hangs"}, time.Minute, "node hangs: context deadline exceeded"},
		{"store is behind", []string{"self", "behind"}, 2 * time.Second, ""},
		{"store is stuck", []string{"self", "stuck"}, catchUpLimit + catchUpRetry, "out of date on node stuck"},
		{"stopped without the store", []string{"stuck", "behind"}, 0, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var page LatestPage
			page.Set(pageOf(c.nodes...))
			begun := time.Now()
			err := confirmer(&page, func(ctx context.Context, node string) (Receipt, error) {
				switch {
				case node == "slow":
					time.Sleep(3 * time.Second)
				case node == "new":
					return Receipt{}, ErrCannotConfirm
				case node == "lost":
					time.Sleep(time.Second)
					page.Set(pageOf("self"))
					fallthrough
				case node == "hangs":
					<-ctx.Done()
					return Receipt{}, ctx.Err()
				case node == "stuck", node == "behind" && time.Since(begun) < 2*time.Second:
					return wanted, nil
				}
				return Receipt{}, nil
			}).Confirm(ctx)
			if took := time.Since(begun); took != c.took || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: %v after %v", c.name, err, took)
			}
		})
	}
}

// Callers that arrive during a round cannot rely on it, and share the next one.
func TestConfirmCoalesces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var page LatestPage
		page.Set(pageOf("self", "other"))
		var sent atomic.Int32
		c := confirmer(&page, func(context.Context, string) (Receipt, error) {
			sent.Add(1)
			time.Sleep(time.Second)
			return Receipt{}, nil
		})
		begun := time.Now()
		var wg sync.WaitGroup
		for i := range 50 {
			wg.Go(func() {
				if err := c.Confirm(t.Context()); err != nil || time.Since(begun) != time.Duration(min(i+1, 2))*time.Second {
					t.Errorf("caller %d: %v after %v", i, err, time.Since(begun))
				}
			})
			synctest.Wait()
		}
		wg.Wait()
		if sent.Load() != 4 {
			t.Errorf("%d requests", sent.Load())
		}
	})
}

func TestStages(t *testing.T) {
	on, off := DefaultSettings(), Settings{}
	table := traffic.New(traffic.Config{Logger: quiet})
	sequence := NewReportSequence("b")
	current := func() Report { r, _ := sequence.Current(table.LocalBackends); return r }
	if err := errors.Join(table.Put(t.Context(), task("a", "t", true).Backend), table.Withdraw(t.Context(), "t")); err != nil {
		t.Fatal(err)
	}
	withdrawn := Observation{}.Receive(current())
	table.SetStage("t", traffic.HandedOver)
	r := current()
	for _, c := range []struct {
		name  string
		down  bool
		o     Observation
		stage traffic.Stage
	}{
		{"reported", false, withdrawn.Receive(r), traffic.HandedOver},
		{"forwarded", false, withdrawn.receiveForwarded(r), traffic.HandedOver},
		{"ended", false, withdrawn.Receive(Report{Boot: "b", Seq: 9}), traffic.Ended},
		{"down", true, withdrawn.Missed(), traffic.Ended},
	} {
		for _, s := range []Settings{on, off} {
			if b, _ := beside(t, s, Peer{Down: c.down}, c.o, task("a", "t", true)); b.Stage != c.stage || b.Serving {
				t.Errorf("%s, gating %t: stage %q, serving %t", c.name, s.Enabled, b.Stage, b.Serving)
			}
		}
	}
}

// A task that the store drops stays known for as long as its node is stopping it.
func TestKeepReported(t *testing.T) {
	stopping := map[string]Report{"a": {Boot: "b", Seq: 1, Stages: map[string]traffic.Stage{"t": traffic.Draining}}}

	dropped := func() (edit func(Items, map[string]Report) []Entry) {
		var e Editor
		directory := make(Items)
		edit = func(change Items, reported map[string]Report) []Entry {
			e.Edit(change, reported)
			directory.Apply(change)
			return directory.Page().Entries
		}
		edit(Page{Nodes: []Peer{{ID: "a"}}, Entries: []Entry{task("a", "t", true)}}.Items(), stopping)
		if kept := edit(Items{{KindEntry, "t"}: {}}, nil); len(kept) != 1 || kept[0].Backend.Serving || !kept[0].Backend.Process {
			t.Errorf("while it stops: %+v", kept)
		}
		return edit
	}
	if left := dropped()(Items{}, map[string]Report{"a": {Boot: "b", Seq: 2}}); len(left) != 0 {
		t.Errorf("after its end: %+v", left)
	}
	if left := dropped()(Page{Nodes: []Peer{{ID: "a", Down: true}}}.Items(), nil); len(left) != 0 {
		t.Errorf("after its node is down: %+v", left)
	}
	if left := dropped()(Page{Entries: []Entry{task("b", "u", true)}}.Items(), nil); len(left) != 1 || left[0].NodeID != "b" {
		t.Errorf("after its address was given away: %+v", left)
	}
}

// The store can be faster than a node's report. The report from the time when a task started
// must not keep it out of traffic: its predecessor is about to be stopped.
func TestStoreOvertakesReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{peers: []Peer{{ID: "a", Addr: "a:1"}}, tasks: []Entry{task("a", "t", false)}}
		o := w.observer(DefaultSettings())
		answers := make(chan Report)
		o.Ask = func(context.Context, Peer) (Report, error) { return <-answers, nil }
		out := Report{Boot: "b", Seq: 1, Tasks: map[string]State{"t": Out}}
		go o.Run(t.Context())
		synctest.Wait()
		w.set(func() { w.tasks = []Entry{task("a", "t", true)} })
		synctest.Wait()
		begun := time.Now()
		answers <- out
		synctest.Wait()
		if !w.serves("t") {
			t.Error("the answer to an earlier poll keeps the task out")
		}
		answers <- out
		synctest.Wait()
		if w.serves("t") || time.Since(begun) != 0 {
			t.Errorf("after a later poll, %v later: serving %t", time.Since(begun), w.serves("t"))
		}
	})
}
