// SPDX-License-Identifier: BSD-2-Clause

package load

import (
	"net/netip"
	"testing"
	"time"

	"satld/healthcheck/probe"
	"satld/internal/host/sockets"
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
		TimedOut:   {outcome("timed_out"), {ExitCode: -1, Phase: probe.PhaseRun}},
		GaveUp:     {outcome(probe.StatusStale), exit(28, ""), exit(143, ""), exit(1, "Terminated\n"), exit(1, "wget: download timed out")},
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
