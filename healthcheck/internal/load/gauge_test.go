// SPDX-License-Identifier: BSD-2-Clause

package load

import (
	"strings"
	"testing"
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/probe"
	"satld/internal/model/condition"
)

var start = time.Unix(1000, 0)

// play gives a gauge one result every 8 s, and returns when the last has ended.
func play(g *Gauge, results string) (now time.Time) {
	g.Timeout, now = 3*time.Second, start
	for word := range strings.FieldsSeq(results) {
		now = now.Add(8 * time.Second)
		outcome, late := strings.CutPrefix(word, "late-")
		r := probe.Result{Start: now, End: now, Outcome: outcome, ExitCode: 1}
		if outcome == "200" || outcome == "slow" {
			r.ExitCode = 0
		}
		switch {
		case late:
			r.Start = now.Add(-8 * time.Second)
			g.AddLate(finding.Of(r))
		case outcome == "timed_out":
			g.AddTimeout(finding.Of(r))
		case outcome == "full":
			r.Outcome, r.Phase = "timed_out", probe.PhaseConnect
			g.AddTimeout(finding.Of(r))
		case outcome == "slow":
			r.Start = now.Add(-2 * time.Second)
			g.Add(finding.Of(r))
		default:
			g.Add(finding.Of(r))
		}
	}
	return now
}

func TestGauge(t *testing.T) {
	timeouts := strings.Repeat(" timed_out ", 4)
	for _, c := range []struct {
		name, results string
		load          condition.Load
		hopeless      bool
	}{
		{"nothing is known", "", condition.Calm, false},
		{"a probe that is always slow", "slow slow", condition.Calm, false},
		{"a queue forms", "200 slow", condition.Busy, false},
		{"and may return", "200 slow 200", condition.Busy, false},
		{"and is gone", "200 slow 200 200", condition.Calm, false},
		{"a hiccup", "200 timed_out 200", condition.Calm, false},
		{"a pass overtakes the late probe", "200 timed_out timed_out 200", condition.Busy, false},
		{"the late probe waits", "200" + timeouts, condition.Stalled, false},
		{"in vain", "200" + timeouts + "late-timed_out", condition.Stalled, true},
		{"it passes", "timed_out late-200" + timeouts, condition.Busy, false},
		{"it fails", "200 timed_out late-500 timed_out", condition.Calm, true},
		{"it fails in a busy task", "200 slow timed_out late-500 timed_out", condition.Stalled, false},
		{"which recovers", "200 slow timed_out late-500 timed_out late-200", condition.Busy, false},
		{"or keeps failing", "200 slow timed_out late-500 timed_out late-500 timed_out late-500", condition.Stalled, true},
		{"or fails at once", "200 slow timed_out late-500 500", condition.Calm, true},
		{"it fails after the spike", "200 slow 200 200 timed_out late-500", condition.Calm, true},
		{"one error before a spike", "200 500 timed_out", condition.Stalled, false},
		{"the queue outgrows it", "late-200" + timeouts + "late-timed_out", condition.Stalled, false},
		{"for a minute", "late-200" + timeouts + "late-timed_out" + timeouts, condition.Stalled, true},
		{"a full queue", "late-200 full" + timeouts + "late-timed_out", condition.Busy, false},
		{"that stays full", "late-200 full" + strings.Repeat(timeouts+"late-timed_out", 3), condition.Stalled, false},
		{"a deadlock fills it too", "200 full" + timeouts + "late-timed_out", condition.Stalled, true},
		{"load is shed", "200 503 200 503 503 503", condition.Busy, false},
		{"and then nothing passes", "200 503 200 503 503 503 503", condition.Shedding, false},
		{"only 503", "200 503 503 503 503 503", condition.Shedding, true},
		{"errors now and then", "200 500 200", condition.Calm, false},
	} {
		var g Gauge
		now := play(&g, c.results)
		if load, hopeless := Of(&g), g.Hopeless(now, condition.Patience); load != c.load || hopeless != c.hopeless {
			t.Errorf("%s: load %d, hopeless %t", c.name, load, hopeless)
		}
	}
}

func TestLoadExcusesNoAnswerOfReadiness(t *testing.T) {
	for results, want := range map[string]condition.Load{
		"200 slow 503":                 condition.Calm,
		"503 200 429":                  condition.Calm,
		"timed_out late-503 timed_out": condition.Calm,
		"timed_out late-200 timed_out": condition.Busy,
		"200 slow timed_out late-503":  condition.Calm,
	} {
		live, ready := Gauge{}, Gauge{Readiness: true}
		play(&live, "200 slow")
		play(&ready, results)
		if got := Of(&live, &ready); got != want || ready.Busy() != (want == condition.Busy) {
			t.Errorf("%s: load %d, want %d", results, got, want)
		}
	}
}

func TestPromptErrorExplainsNoLaterTimeout(t *testing.T) {
	g := Gauge{Readiness: true}
	now := play(&g, "200 slow timed_out late-503")
	g.AddLate(finding.Of(probe.Result{Start: now, End: now, Outcome: "503", ExitCode: 1}))
	if got := Of(&g); got != condition.Calm {
		t.Errorf("after the error: load %d", got)
	}
	g.AddTimeout(finding.Of(probe.Result{Start: now, End: now.Add(g.Timeout), Outcome: "timed_out", ExitCode: 1}))
	if got := Of(&g); got != condition.Stalled {
		t.Errorf("after the timeout: load %d", got)
	}
}

func TestSlowProbeMayVary(t *testing.T) {
	for took, busy := range map[time.Duration]bool{6 * time.Second: false, 9 * time.Second: true} {
		g := Gauge{Timeout: 12 * time.Second}
		g.Add(finding.Of(probe.Result{Start: start, End: start.Add(4 * time.Second)}))
		g.Add(finding.Of(probe.Result{Start: start, End: start.Add(took)}))
		if g.Busy() != busy {
			t.Errorf("a pass in %v: busy %t", took, g.Busy())
		}
	}
}

func TestRulesOutQueue(t *testing.T) {
	for results, want := range map[string]bool{
		"200 timed_out timed_out":                false,
		"200 timed_out late-200 timed_out":       false,
		"200 timed_out late-timed_out timed_out": true,
		"200 slow 503":                           true,
	} {
		var g Gauge
		if play(&g, results); g.RulesOutQueue() != want {
			t.Errorf("%s: want %t", results, want)
		}
	}
}
