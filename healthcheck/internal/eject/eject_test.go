// SPDX-License-Identifier: BSD-2-Clause

package eject

import (
	"testing"
	"time"

	"satld/healthcheck/probe"
)

var start = time.Unix(1000, 0)

// task plays checks as they are due.
type task struct {
	State
	now time.Time
}

// until repeats a check until Failing is set or cleared, and returns how long that took.
func (k *task) until(c Check) time.Duration {
	begun, before := k.now, k.Failing
	for k.now.Sub(begun) < time.Hour {
		var next time.Duration
		if k.State, next = k.Step(c, k.now.Add(c.Took)); k.Failing != before {
			k.now = k.now.Add(c.Took)
			break
		}
		k.now = k.now.Add(max(next, c.Took))
	}
	return k.now.Sub(begun)
}

func TestTimeToEject(t *testing.T) {
	for want, c := range map[time.Duration]Check{
		time.Second:     {Failure: "503", Took: time.Millisecond},
		3 * time.Second: {Failure: "timed_out", Took: Timeout(30*time.Second, nil)},
	} {
		// The fault may begin just after a check.
		if got := Every + (&task{now: start}).until(c); got > want {
			t.Errorf("%s: out after %v, want at most %v", c.Failure, got, want)
		}
	}
}

func TestOneErrorEjectsNothing(t *testing.T) {
	var s State
	for i := range 10 {
		if s, _ = s.Step(Check{Failure: []string{"503", ""}[i%2]}, start); s.Failing != "" {
			t.Fatalf("ejected by check %d", i)
		}
	}
}

func TestFlappingTaskReturnsLater(t *testing.T) {
	k := &task{now: start}
	flap := func() time.Duration { k.until(Check{Failure: "503"}); return k.until(Check{}) }
	for i := range 70 {
		if got, want := flap(), min(time.Duration(i)*holdStep, maxHold); got < want || got >= want+Every {
			t.Fatalf("ejection %d lasts %v, want %v", i+1, got, want)
		}
	}
	if k.now = k.now.Add(70 * forgetAfter); flap() != 0 {
		t.Error("earlier ejections are never forgotten")
	}
}

func TestPenaltyIsToldFromFailure(t *testing.T) {
	k := &task{now: start}
	k.until(Check{Failure: "503"})
	k.until(Check{})
	k.until(Check{Failure: "503"})
	for i, c := range []Check{{Failure: "503"}, {}, {Failure: "503"}, {}} {
		k.State, _ = k.Step(c, k.now)
		if k.Failing == "" || k.InPenalty != (c.Failure == "") {
			t.Errorf("check %d: %+v", i, k.State)
		}
	}
	if k.until(Check{}); k.InPenalty {
		t.Error("the penalty outlasts the ejection")
	}
}

func TestTimeout(t *testing.T) {
	slow := probe.Result{Start: start, End: start.Add(3 * time.Second)}
	failed := slow
	failed.ExitCode = -1
	for _, c := range []struct {
		own, want time.Duration
		last      probe.Result
	}{{time.Minute, 6 * time.Second, slow}, {4 * time.Second, 4 * time.Second, slow}, {time.Minute, patience, failed}} {
		if got := Timeout(c.own, []probe.Result{c.last}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOnlyLastingFailuresCostConnections(t *testing.T) {
	for _, c := range []struct {
		lasts        time.Duration
		silent, want bool
	}{
		{1500 * time.Millisecond, false, false},
		{2100 * time.Millisecond, false, true},
		{3500 * time.Millisecond, true, false},
		{4900 * time.Millisecond, true, false},
		{6100 * time.Millisecond, true, true},
	} {
		check := Check{Failure: "fails", Took: time.Millisecond, Silent: c.silent}
		if c.silent {
			check.Took = patience
		}
		var s State
		for now := start; now.Add(check.Took).Sub(start) <= c.lasts; {
			var next time.Duration
			check.Began, check.Ended = now, now.Add(check.Took)
			s, next = s.Step(check, check.Ended)
			now = now.Add(max(next, check.Took))
		}
		if s.Failing == "" || s.Lasting != c.want {
			t.Errorf("%+v: got %+v", c, s)
		}
		if s, _ = s.Step(Check{}, start.Add(c.lasts)); s.Lasting {
			t.Errorf("%+v: it lasts after a pass", c)
		}
	}
}

func TestOverloadCostsNoPenalty(t *testing.T) {
	k := &task{now: start}
	for range 5 {
		k.until(Check{Failure: "503", Overloaded: true})
		if waited := k.until(Check{Overloaded: true}); waited != 0 {
			t.Fatalf("it returns after %v", waited)
		}
	}
}
