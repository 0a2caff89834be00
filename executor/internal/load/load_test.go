// SPDX-License-Identifier: BSD-2-Clause

package load

import (
	"net/netip"
	"testing"
	"time"

	"satld/healthcheck/probe"
	"satld/internal/condition"
	"satld/internal/sockets"
)

var start = time.Unix(1000, 0)

func TestSymptomOf(t *testing.T) {
	exit := func(code int, output string) probe.Result {
		return probe.Result{ExitCode: code, Phase: probe.PhaseExit, Output: output}
	}
	outcome := func(word string) probe.Result { return probe.Result{ExitCode: 1, Outcome: word} }
	for want, results := range map[Symptom][]probe.Result{
		Passed:     {{}, {Outcome: "503"}},
		Broken:     {outcome("refused"), outcome("500"), exit(1, "503 rows are wrong"), exit(7, "curl: (7) Failed to connect")},
		TimedOut:   {outcome("timed_out"), outcome(probe.StatusStale), {ExitCode: -1, Phase: probe.PhaseRun}, exit(28, ""), exit(143, ""), exit(1, "Terminated\n"), exit(1, "wget: download timed out")},
		NotRun:     {{ExitCode: -1, Phase: probe.PhaseStart}, exit(137, ""), exit(2, "sh: can't fork: Resource temporarily unavailable")},
		TurnedAway: {outcome("429"), outcome("503"), exit(22, "The requested URL returned error: 503"), exit(1, "error: HTTP/1.1 429 Too Many Requests")},
	} {
		for _, r := range results {
			if got := SymptomOf(r); got != want {
				t.Errorf("%+v: symptom %d, want %d", r, got, want)
			}
		}
	}
}

type (
	conn   = sockets.Conn
	sample = sockets.Sample
)

// with adds connections to a sample. The same position means the same connection.
func with(s sample, conns ...conn) sample {
	for i, c := range conns {
		c.Remote = netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i+1))
		s.Conns = append(s.Conns, c)
	}
	return s
}

func reading(s sample, after time.Duration) Reading {
	return Reading{Sample: s, At: start.Add(after), IsClient: func(c conn) bool { return c.Inbound && !c.Closed }}
}

func TestMeter(t *testing.T) {
	waiting := conn{Inbound: true, Unanswered: true, Received: 80, Idle: time.Second}
	kept := func(received, sent, segments int64) conn {
		return conn{Inbound: true, Received: received, Sent: sent, Segments: segments}
	}
	inJail := conn{Inbound: true, Asked: -1}
	for _, c := range []struct {
		name   string
		before []conn
		after  sample
		want   bool
	}{
		{"the queue grows", []conn{waiting}, with(sample{Accepted: 1}, waiting, waiting), false},
		{"the server answers and closes", []conn{waiting}, with(sample{}, conn{Inbound: true, Closed: true}), true},
		{"the client closes after its answer", []conn{waiting}, sample{Segments: 1}, true},
		{"the client gives up", []conn{waiting}, sample{}, false},
		{"quick requests", nil, sample{Accepted: 5, Segments: 5}, true},
		{"a kept connection", []conn{kept(80, 200, 1)}, with(sample{Segments: 1}, kept(160, 400, 2)), true},
		{"an idle one times out", []conn{kept(80, 200, 1)}, with(sample{}, conn{Inbound: true, Closed: true}), false},
		{"a stream of events", []conn{kept(80, 200, 1), waiting}, with(sample{Segments: 4}, kept(80, 900, 5)), false},
		{"pings", []conn{kept(80, 200, 1)}, with(sample{Segments: 1}, kept(119, 239, 2)), false},
		{"frequent pings", []conn{kept(80, 200, 1)}, with(sample{Segments: 10}, kept(470, 590, 11)), false},
		{"a handshake", []conn{kept(0, 0, 0)}, with(sample{Segments: 2}, kept(600, 3000, 2)), false},
		{"its own queries", []conn{{}, waiting}, with(sample{Segments: 9}, conn{Sent: 900, Received: 900, Segments: 9}), false},
		{"its own connections", []conn{waiting}, sample{Opened: 3, Segments: 3}, false},
		{"a command probe", nil, sample{Opened: 1, Accepted: 1, Segments: 2}, false},
		{"a kept connection of a jail", []conn{inJail}, with(sample{Segments: 1, Bytes: 200}, inJail), true},
		{"pings of a jail", []conn{inJail}, with(sample{Segments: 2, Bytes: 34}, inJail), false},
		{"a query of a jail", []conn{inJail, {Asked: -1}}, with(sample{Segments: 1, Bytes: 200}, inJail, conn{Asked: -1}), false},
	} {
		var m Meter
		m.Begin(reading(with(sample{}, c.before...), 0))
		m.Add(reading(c.after, 2*time.Second))
		if got := m.Answering(start.Add(2 * time.Second)); got != c.want {
			t.Errorf("%s: answering %t", c.name, got)
		}
		if m.Answering(start.Add(2*time.Second + Memory)) {
			t.Errorf("%s: the answer is not forgotten", c.name)
		}
	}
}

func TestMeterIgnoresProbesAndOldAnswers(t *testing.T) {
	var m Meter
	first := reading(with(sample{}, conn{Inbound: true, Unanswered: true}), 0)
	first.IsClient = func(conn) bool { return false }
	m.Begin(first)
	m.Add(reading(first.Sample, time.Second)) // the probe has given up
	if m.Add(reading(sample{Segments: 1}, 2*time.Second)); m.Answering(start.Add(2 * time.Second)) {
		t.Error("the late answer to a probe counts")
	}
	if m.Begin(reading(sample{Accepted: 9, Segments: 10}, time.Hour)); m.Answering(start.Add(time.Hour)) {
		t.Error("the answers of the last hour count")
	}
}

func TestGauge(t *testing.T) {
	var g Gauge
	for i, step := range []struct {
		probe, outcome string
		took           time.Duration
		answering      bool
		want           condition.Load
	}{
		{"live", "timed_out", time.Second, false, condition.Stalled},
		{"live", "200", time.Second, false, condition.Calm},
		{"live", "timed_out", time.Second, true, condition.Busy},
		{"live", "200", time.Second, false, condition.Busy},
		{"live", "200", time.Second, false, condition.Calm},
		{"ready", "503", time.Second, false, condition.Shedding},
		{"live", "refused", time.Second, true, condition.Calm},
		{"live", "200", time.Second, false, condition.Shedding},
		{"live", "200", 2 * time.Second, false, condition.Busy},
	} {
		end := start.Add(time.Duration(i) * Memory / 2)
		r := probe.Result{Start: end.Add(-step.took), End: end, Outcome: step.outcome}
		if step.outcome != "200" {
			r.ExitCode = 1
		}
		if g.Add(step.probe, r, step.answering); g.Load() != step.want {
			t.Errorf("step %d: load %d, want %d", i, g.Load(), step.want)
		}
	}
}

func TestPatience(t *testing.T) {
	var g Gauge
	g.Add("live", probe.Result{Start: start, End: start}, false)
	after := func(d time.Duration, outcome string) time.Duration {
		return g.Patience("live", probe.Result{ExitCode: 1, Outcome: outcome, End: start.Add(d)})
	}
	if soon, later, broken := after(time.Second, "503"), after(time.Minute, "503"), after(time.Second, "500"); soon < time.Hour || later != Patience || broken != 0 {
		t.Errorf("just after a pass %v, later %v, for another error %v", soon, later, broken)
	}
}

func TestPinned(t *testing.T) {
	used := conn{Inbound: true}
	before := reading(with(sample{}, used), 0)
	if !Pinned(before, reading(with(sample{}, used), time.Minute)) {
		t.Error("a connection in use is not pinned")
	}
	for name, after := range map[string]sample{
		"new connections": with(sample{Accepted: 1}, used),
		"idle":            with(sample{}, conn{Inbound: true, Idle: time.Minute}),
		"gone":            {},
	} {
		if Pinned(before, reading(after, time.Minute)) {
			t.Errorf("%s: pinned", name)
		}
	}
}
