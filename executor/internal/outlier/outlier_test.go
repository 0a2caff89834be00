// SPDX-License-Identifier: BSD-2-Clause

package outlier

import (
	"net/netip"
	"testing"
	"time"

	"satld/healthcheck"
	"satld/internal/host/sockets"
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
	slow := healthcheck.Result{Start: start, End: start.Add(3 * time.Second)}
	failed := slow
	failed.ExitCode = -1
	for _, c := range []struct {
		own, want time.Duration
		last      healthcheck.Result
	}{{time.Minute, 6 * time.Second, slow}, {4 * time.Second, 4 * time.Second, slow}, {time.Minute, patience, failed}} {
		if got := Timeout(c.own, []healthcheck.Result{c.last}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestPorts(t *testing.T) {
	for _, c := range []struct {
		name                     string
		published, before, after []uint16
		want, wantAfterPass      uint16
	}{
		{"published", []uint16{80}, []uint16{80, 90}, []uint16{90}, 80, 80},
		{"beside a published one", []uint16{80}, []uint16{80, 90}, []uint16{80}, 0, 0},
		{"published, but never used", []uint16{80, 443}, []uint16{80}, []uint16{80}, 0, 0},
		{"none published", nil, []uint16{80, 90}, []uint16{90}, 80, 0},
		{"temporary", nil, []uint16{80, 40000}, []uint16{80}, 0, 0},
		{"the only one, with a high number", nil, []uint16{50051}, nil, 50051, 50051},
	} {
		p, earlier, later := Ports{Published: c.published}, start.Add(-time.Second), start.Add(time.Second)
		p.Missing(c.before, earlier, start)
		p.Missing(c.after, earlier, start)
		if got, afterPass := p.Missing(c.after, earlier, later), p.Missing(c.after, later, later); got != c.want || afterPass != c.wantAfterPass {
			t.Errorf("%s: %d is missing, and after a pass %d", c.name, got, afterPass)
		}
	}
}

func TestCloser(t *testing.T) {
	const limit, ms = 20 * time.Second, time.Millisecond
	type at = time.Duration // since the withdrawal
	for _, c := range []struct {
		name string
		conn func(t at) sockets.Conn
		want at
	}{
		{"idle", func(t at) sockets.Conn { return sockets.Conn{Idle: time.Minute + t, Asked: time.Minute + t} }, SampleEvery},
		{"busy with short requests", func(at) sockets.Conn { return sockets.Conn{Idle: ms, Asked: ms, Tied: true} }, SampleEvery},
		{"a request of 8 s", func(t at) sockets.Conn {
			return sockets.Conn{Idle: t % (8 * time.Second), Asked: t + ms, Unanswered: t < 8*time.Second}
		}, 8*time.Second + pause},
		{"a slow request right after an answer", func(t at) sockets.Conn { return sockets.Conn{Idle: t + ms, Asked: t + ms, Tied: true} }, limit},
		{"a download", func(t at) sockets.Conn { return sockets.Conn{Idle: 10 * ms, Asked: time.Second + t} }, limit},
		{"a slow reader", func(t at) sockets.Conn { return sockets.Conn{Idle: t, Asked: t / 2, Unsent: 9} }, limit},
		{"frozen", func(t at) sockets.Conn { return sockets.Conn{Unanswered: true, Unread: 1 + int(t/ms)} }, pause},
		{"an upload", func(t at) sockets.Conn { return sockets.Conn{Unanswered: true, Unread: 2 - int(t/SampleEvery%2)} }, limit},
		{"FreeBSD, busy", func(at) sockets.Conn { return sockets.Conn{Idle: 10 * ms, Asked: -1} }, 2 * SampleEvery},
		{"FreeBSD, idle or waiting", func(t at) sockets.Conn { return sockets.Conn{Idle: t, Asked: -1} }, limit},
		{"FreeBSD, a request from 4 s to 8 s", func(t at) sockets.Conn { return sockets.Conn{Idle: t % (4 * time.Second), Asked: -1} }, 8 * time.Second},
	} {
		closer, got := Closer{Since: start, Limit: limit}, at(0)
		for ; got <= limit; got += SampleEvery {
			conn := c.conn(got)
			conn.Remote = netip.MustParseAddrPort("10.0.0.9:1234")
			if due, _ := closer.Due([]sockets.Conn{conn}, start.Add(got)); len(due) > 0 {
				break
			}
		}
		if got != c.want {
			t.Errorf("%s: closed after %v, want %v", c.name, got, c.want)
		}
	}
}
