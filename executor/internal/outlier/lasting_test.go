// SPDX-License-Identifier: BSD-2-Clause

package outlier

import (
	"testing"
	"time"

	"satld/internal/host/sockets"
)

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

func TestBusyTaskKeepsItsQueue(t *testing.T) {
	c := Closer{Since: start, Limit: time.Second, Busy: true}
	for i := range 10 {
		if due, last := c.Due([]sockets.Conn{{Unread: 100, Unanswered: true}}, start.Add(time.Duration(i)*time.Second)); len(due) > 0 || last {
			t.Fatalf("closed after %d s", i)
		}
	}
}
