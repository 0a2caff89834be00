// SPDX-License-Identifier: BSD-2-Clause

package stop

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"pgregory.net/rapid"

	"satld/internal/host/sockets"
	"satld/internal/util/loop"
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// If the clock was set back, a stop that an earlier daemon began takes no longer than a complete one.
func TestStopAfterClockSetBack(t *testing.T) {
	for _, c := range []struct{ by, want time.Duration }{{4 * time.Second, 4 * time.Second}, {time.Hour, 10 * time.Second}, {-time.Hour, 0}} {
		s, a := Step(State{Progress: Progress{StopBy: epoch.Add(c.by)}}, Order{Signal: syscall.SIGTERM, Grace: 10 * time.Second}, epoch)
		for a.Do != Kill {
			if s, a = Step(s, Done{}, epoch); a.Do == Signal {
				t.Fatal("the signal is sent again")
			}
		}
		if a.After != c.want {
			t.Errorf("%+v: killed after %v", c, a.After)
		}
	}
	s, _ := Step(State{Progress: Progress{DrainBy: epoch.Add(time.Hour)}}, Order{Planned: true, Drain: 5 * time.Second}, epoch)
	if s, _ = Step(s, Done{}, epoch); s.Stage != Draining || s.DrainBy.Sub(epoch) != 5*time.Second {
		t.Errorf("stage %d until %v", s.Stage, s.DrainBy)
	}
}

// Whatever later orders say and however long each action takes, a container that ignores all signals gets none
// before its withdrawal is saved, at most one stop command, and is given up within the sum of the limits.
func TestStopIsOrderedAndBounded(t *testing.T) {
	seconds := func(t *rapid.T, most int) time.Duration {
		return time.Duration(rapid.IntRange(0, most).Draw(t, "seconds")) * time.Second
	}
	flag := func(t *rapid.T) bool { return rapid.Bool().Draw(t, "flag") }
	order := func(t *rapid.T) Order {
		signal := rapid.SampledFrom([]syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGKILL}).Draw(t, "signal")
		return Order{Signal: signal, Grace: seconds(t, 30), Announce: flag(t), Planned: flag(t), Drain: seconds(t, 30), Follow: flag(t)}
	}
	rapid.Check(t, func(t *rapid.T) {
		first, now := order(t), epoch
		s, a := Step(State{Target: Target{Command: flag(t), Overlay: flag(t), PF: flag(t)}}, first, now)
		var done []Effect
		for a.Do != GiveUp {
			if len(done) > 200 || a.Do == Idle || a.Do == Continue {
				t.Fatalf("the stop does not end: %v, then %+v", done, a)
			}
			if s.Stage < Killing && rapid.IntRange(0, 9).Draw(t, "another order") == 0 {
				var next Action
				if s, next = Step(s, order(t), now); next.Do != Continue {
					a = next
				}
			}
			if now = now.Add(a.After); flag(t) {
				now = loop.Later(now, a.Until)
			}
			switch {
			case (a.Do == Signal || a.Do == Command) && !(slices.Contains(done, Withdraw) && slices.Contains(done, Save)),
				a.Do == Command && (slices.Contains(done, Command) || slices.Contains(done, Signal)), a.Do == Kill && !slices.Contains(done, Signal):
				t.Fatalf("%d follows %v", a.Do, done)
			}
			var e Event = Done{}
			if done = append(done, a.Do); a.Do == Look {
				e = Sample{Sample: sockets.Sample{Conns: []sockets.Conn{{Inbound: flag(t), Unsent: 1}}}, Served: true}
			}
			s, a = Step(s, e, now)
		}
		most := AnnounceLimit + ConfirmLimit + TakeoverLimit + max(first.Drain, DrainLimit) + SettleLimit + first.Grace + DyingTime + SignalReserve + KillLimit
		if took := now.Sub(epoch); took > most {
			t.Fatalf("took %v, at most %v: %v", took, most, done)
		}
	})
}

// A client such as curl closes first, and leaves no socket in the task.
func TestDrainNoticesClientsWithoutSockets(t *testing.T) {
	const ttl = 5 * time.Second
	for _, c := range []struct {
		name         string
		before, more uint64 // accepted connections, and those in the first moments of the drain
		served       bool
		cached, want time.Duration
	}{
		{"busy", 5, 1, true, 0, WatchTime + QuietTime},
		{"idle", 5, 0, true, 0, WatchTime},
		{"never used", 0, 0, true, 0, 0},
		{"the last task", 5, 1, false, 0, 0},
		{"an idle member", 5, 0, true, ttl, ttl},
		{"a member that was never used", 0, 0, true, ttl, 0},
		{"a single database", 5, 1, false, ttl, 0},
	} {
		now := epoch
		s, a := Step(State{Target: Target{CachedFor: c.cached}}, Order{Planned: true, Follow: true}, now)
		for s.Stage <= Draining {
			var e Event = Done{}
			if now = now.Add(a.After); a.Do == Look {
				sample := sockets.Sample{Accepted: c.before}
				if now.After(epoch) {
					sample.Accepted += c.more
				}
				e = Sample{Sample: sample, Served: c.served}
			}
			s, a = Step(s, e, now)
		}
		if took := now.Sub(epoch); took != c.want {
			t.Errorf("%s: drained for %v, want %v", c.name, took, c.want)
		}
	}
}
