// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"testing"
	"testing/synctest"
	"time"
)

// A worker gets another node's reports through a manager, at once, and also asks
// that node itself. If it gets no answer it sends no traffic there, whatever the
// manager knows: nodes do not share their verdicts.
func TestWorkerAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		report := func(seq uint64, state State) Report {
			return Report{Boot: "b", Seq: seq, Tasks: map[string]State{"t": state}}
		}
		manager := &Directory{Boot: "m"}
		page := func(said Report, down bool) {
			nodes := []Peer{{ID: "a", Addr: "a:1", Down: down, Forwarded: said}, {ID: "here", Addr: "h:1"}, {ID: "idle", Addr: "i:1"}}
			addresses := Entry{NodeID: "a"} // a node's own
			manager.Update(itemsOf(nodes, []Entry{addresses, task("a", "t", true), task("here", "own", true)}))
			synctest.Wait()
		}
		w := &world{answer: report(1, Serving)}
		o := w.observer(DefaultSettings())
		w.putOwn(t, true)
		unread := make(Items)
		o.Self = "here"
		o.Changes = func(map[string]Report) (change Items, changed <-chan struct{}) {
			w.mu.Lock()
			defer w.mu.Unlock()
			change, unread = unread, make(Items)
			return change, w.changed
		}
		asked := map[string]int{}
		ask := o.Ask
		o.Ask = func(ctx context.Context, p Peer) (Report, error) {
			w.set(func() { asked[p.Addr]++ })
			return ask(ctx, p)
		}
		f := &Follower{
			Log:      quiet,
			Select:   func(...string) (string, error) { return "m", nil },
			OnChange: func(change Items) { w.set(func() { maps.Copy(unread, change) }) },
			Ask: func(ctx context.Context, _ string, r Request) (part Part[Item], err error) {
				sent, err := manager.ReadAfter(ctx, r.After)
				if err != nil {
					return part, err
				}
				body, err := Encode(sent)
				return part, errors.Join(err, json.Unmarshal(body, &part))
			},
		}
		page(report(1, Serving), false)
		go f.Run(ctx)
		synctest.Wait()
		go o.Run(ctx)
		synctest.Wait()
		begun := time.Now()
		if len(w.table.Backends()) != 2 || !w.serves("t") || o.Verdict("t") != Passes || len(asked) != 1 || asked["a:1"] != 1 {
			t.Fatalf("at the start: serving %v, %q, asked %v", w.table.Backends(), o.Verdict("t"), asked)
		}
		page(report(2, Out), false)
		if w.serves("t") || time.Since(begun) != 0 {
			t.Error("what the node said to the manager did not take effect at once")
		}
		page(report(3, Serving), false)
		if !w.serves("t") {
			t.Error("the next report had no effect")
		}
		// The node is cut off from this one alone, and still reports to the
		// manager.
		w.set(func() { w.err = errors.New("no answer") })
		time.Sleep(5 * time.Second)
		page(report(5, Serving), false)
		if !w.serves("t") {
			t.Error("one miss took the task out")
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if w.serves("t") || o.Verdict("t") != Silent {
			t.Errorf("two misses: %q", o.Verdict("t"))
		}
		page(report(6, Serving), false)
		if w.serves("t") {
			t.Error("the manager's word brought back a node that does not answer")
		}
		w.set(func() { w.err, w.answer = nil, report(6, Serving) })
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if !w.serves("t") {
			t.Error("an answer did not bring it back")
		}
		w.set(func() { w.err = errors.New("no answer") })
		page(Report{}, true)
		n := asked["a:1"]
		time.Sleep(time.Minute)
		synctest.Wait()
		if w.serves("t") || o.Verdict("t") != NodeDown || asked["a:1"] == n {
			t.Errorf("down: %q, asked %d times", o.Verdict("t"), asked["a:1"]-n)
		}
	})
}
