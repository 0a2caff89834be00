// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/util/loop"
)

// twoNodes returns an observer of the nodes a and b, each with a task of that name. A poll takes a second.
func twoNodes(lostTaskOfA *atomic.Bool) (*world, *Observer) {
	w := &world{peers: []Peer{{ID: "a", Addr: "a"}, {ID: "b", Addr: "b"}}, tasks: []Entry{task("a", "a", true), task("b", "b", true)}}
	o := w.observer(DefaultSettings())
	o.Ask = func(ctx context.Context, p Peer) (Report, error) {
		if loop.Sleep(ctx, time.Second); p.ID == "a" && lostTaskOfA.Load() {
			return Report{Boot: "second", Seq: 1}, nil
		}
		return Report{Boot: "first", Seq: 1, Tasks: map[string]State{p.ID: Serving}}, nil
	}
	return w, o
}

func TestFirstPollFindsEndedTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lost atomic.Bool
		lost.Store(true)
		w, o := twoNodes(&lost)
		go o.Run(t.Context())
		if time.Sleep(2 * time.Second); w.serves("a") || !w.serves("b") {
			t.Errorf("the ended task is %s, and the other %s", o.Verdict("a"), o.Verdict("b"))
		}
	})
}

func TestReturnedMachineGetsTrafficAfterItsReport(t *testing.T) {
	for _, rebooted := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var lost, suspected atomic.Bool
			w, o := twoNodes(&lost)
			changed := make(chan struct{})
			o.Suspects = func() (map[string]bool, <-chan struct{}) { return map[string]bool{"a": suspected.Load()}, changed }
			go o.Run(t.Context())
			time.Sleep(time.Minute)
			lost.Store(rebooted)
			for _, away := range []bool{true, false} {
				suspected.Store(away)
				changed <- struct{}{}
				if synctest.Wait(); w.serves("a") {
					t.Errorf("suspected %t: the task gets traffic on an old report", away)
				}
			}
			if time.Sleep(2 * time.Second); w.serves("a") == rebooted {
				t.Errorf("rebooted %t: the task is %s", rebooted, o.Verdict("a"))
			}
		})
	}
}

// The first poll after a machine's return may still use a connection that has died meanwhile.
func TestReturnedMachineIsAskedAgainSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var suspected, dead atomic.Bool
		w, o := twoNodes(new(atomic.Bool))
		changed, ask := make(chan struct{}), o.Ask
		o.Settings.Interval = 1000 * time.Hour
		o.Suspects = func() (map[string]bool, <-chan struct{}) { return map[string]bool{"a": suspected.Load()}, changed }
		o.Ask = func(ctx context.Context, p Peer) (Report, error) {
			if p.ID == "a" && dead.Swap(false) {
				return Report{}, context.DeadlineExceeded
			}
			return ask(ctx, p)
		}
		go o.Run(t.Context())
		time.Sleep(time.Minute)
		dead.Store(true)
		for _, away := range []bool{true, false} {
			suspected.Store(away)
			changed <- struct{}{}
			synctest.Wait()
		}
		if time.Sleep(10 * time.Second); !w.serves("a") {
			t.Errorf("the task is %s, and gets no traffic", o.Verdict("a"))
		}
	})
}
