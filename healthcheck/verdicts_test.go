// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/taskhealth"
	"satld/test/fieldcase"
)

var epoch = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

const sec = time.Second

// stateOf returns the judge's state of a probe with that health.
func stateOf(h Health, s Settings, started time.Time) *judge.Probe {
	h.Rules, h.Started = s.rules(), started
	return &h.Probe
}

// stepped returns the health of a container's only probe after an event. A probe that is due has reached its start limit.
func stepped(h Health, s Settings, started time.Time, e judge.Event, now time.Time) Health {
	task, _, _ := judge.Step(judge.Task{}, judge.Begin{Probe: *stateOf(h, s, started), First: h.Start.Bound}, taskhealth.Facts{}, now)
	task, _, _ = judge.Step(task, e, taskhealth.Facts{}, now)
	return Health{Probe: task.Probes[taskhealth.Live].Probe}
}

// judged is stepped for the result of a regular attempt.
func judged(h Health, s Settings, started time.Time, r Result) Health {
	return stepped(h, s, started, judge.Ended{Result: r, Argv: s.Argv}, r.End)
}

// foldRow is one history of probes.
type foldRow struct {
	Retries     int           `yaml:"retries"`
	StartPeriod time.Duration `yaml:"start-period"`
	// Probes are "SECONDS:EXITCODE": when each probe began, after the container's
	// start, and its result.
	Probes string `yaml:"probes"`
	// States has the first letter of the status and the streak after each probe.
	States string `yaml:"states"`
}

func (c foldRow) test(t *testing.T) {
	s := Settings{Retries: c.Retries, StartPeriod: c.StartPeriod}
	var h Health
	var got []string
	for _, probe := range strings.Fields(c.Probes) {
		var at, code int
		if _, err := fmt.Sscanf(probe, "%d:%d", &at, &code); err != nil {
			t.Fatal(err)
		}
		begun := epoch.Add(time.Duration(at) * sec)
		h = judged(h, s, epoch, Result{Start: begun, End: begun.Add(9 * sec), ExitCode: code})
		got = append(got, fmt.Sprintf("%c%d", h.Status.String()[0], h.Failing.Count))
	}
	if g := strings.Join(got, " "); g != c.States {
		t.Errorf("probes %s:\n got %s\nwant %s", c.Probes, g, c.States)
	}
}

func TestFold(t *testing.T) {
	for name, row := range map[string]foldRow{
		"a pass is healthy at once":            {3, 0, "5:0", "h0"},
		"retries in a row":                     {3, 0, "5:1 10:1 15:1", "s1 s2 u3"},
		"one pass resets the streak":           {3, 0, "5:1 10:1 15:0 20:1 25:1 30:0", "s1 s2 h0 h1 h2 h0"},
		"the start period covers probes begun": {2, 30 * sec, "29:1 30:1 35:1", "s0 s1 u2"},
		"no start period after a pass":         {2, 300 * sec, "5:0 10:1 15:1", "h0 h1 u2"},
		"a pass makes healthy again":           {2, 0, "5:1 10:1 15:1 20:0 25:1", "s1 u2 u3 h0 h1"},
		"never healthy, not starting forever":  {2, 10 * sec, "5:1 10:1 15:1", "s0 s1 u2"},
	} {
		t.Run(name, row.test)
	}
	fieldcase.Run(t, "fold", func(t *testing.T, row foldRow) { row.test(t) })
}

func TestFoldKeepsTheLastFive(t *testing.T) {
	var h Health
	var seen []Health
	for i := range 8 {
		h = judged(h, Settings{Retries: 99}, epoch, Result{ExitCode: i + 1})
		seen = append(seen, h)
	}
	codes := func(h Health) (c []int) {
		for _, r := range h.Log {
			c = append(c, r.ExitCode)
		}
		return c
	}
	if got := codes(h); !slices.Equal(got, []int{4, 5, 6, 7, 8}) {
		t.Errorf("log %v", got)
	}
	// The log that a reader got earlier has not changed.
	if got := codes(seen[4]); !slices.Equal(got, []int{1, 2, 3, 4, 5}) {
		t.Errorf("an earlier log became %v", got)
	}
}

// delayRow says how long the monitor waits between probes.
type delayRow struct {
	timings `yaml:",inline"` // in the healthcheck; what is left out is unset
	Results []string         `yaml:"results"` // of the probes: pass or fail
	// Delays has the wait from the container's start to the first probe, and the
	// wait after each probe.
	Delays []time.Duration `yaml:"delays"`
}

func (row delayRow) test(t *testing.T) {
	s, _, _, err := resolve(row.healthcheck("CMD", "x"), nil)
	if err != nil {
		t.Fatal(err)
	}
	var h Health
	delays := []time.Duration{stateOf(h, s, epoch).Delay()}
	for _, result := range row.Results {
		h = judged(h, s, epoch, Result{Start: epoch, End: epoch, ExitCode: map[string]int{"pass": 0, "fail": 1}[result]})
		delays = append(delays, stateOf(h, s, epoch).Delay())
	}
	if !slices.Equal(delays, row.Delays) {
		t.Errorf("got %v, want %v", delays, row.Delays)
	}
}

func TestNextDelay(t *testing.T) {
	t.Run("unhealthy from the start", delayRow{
		timings{Interval: 30 * sec, Retries: 1}, []string{"fail", "pass", "fail"}, []time.Duration{5 * sec, 5 * sec, 30 * sec, 30 * sec},
	}.test)
	fieldcase.Run(t, "delays", func(t *testing.T, row delayRow) { row.test(t) })
	if got := (Settings{}).firstDelay(); got <= 0 {
		t.Errorf("unresolved settings cause a busy loop: %v", got)
	}
}

// TestFoldProperties checks the step against the rules in docs/reference/health/healthchecks.md on random
// histories.
func TestFoldProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := Settings{
			Retries:     rapid.IntRange(1, 5).Draw(t, "retries"),
			StartPeriod: time.Duration(rapid.IntRange(0, 60).Draw(t, "start period")) * sec,
		}
		var h Health
		counted := 0 // failures since the last pass or the end of grace
		passed := false
		var failing time.Time // begin of the first of counted
		var dips []time.Time  // begins of the streaks between two passes
		at := epoch
		for range rapid.IntRange(0, 30).Draw(t, "probes") {
			at = at.Add(time.Duration(rapid.IntRange(1, 20).Draw(t, "wait")) * sec)
			r := Result{Start: at, End: at, ExitCode: rapid.SampledFrom([]int{0, 0, 1, -1, 137}).Draw(t, "code")}
			was := h
			log := slices.Clone(h.Log)
			h = judged(h, s, epoch, r)
			switch {
			case r.ExitCode == 0:
				if passed && counted > 0 {
					dips = append(dips, failing)
				}
				passed, counted = true, 0
			case passed || at.Sub(epoch) >= s.StartPeriod:
				if counted++; counted == 1 {
					failing = at
				}
			}
			want := Starting
			switch {
			case counted >= s.Retries:
				want = Unhealthy
			case passed:
				want = Healthy
			}
			if h.Status != want || h.Failing.Count != counted || h.EverHealthy != passed {
				t.Fatalf("after %+v: %+v, want %v with %d", r, h, want, counted)
			}
			if n := len(h.Log); n > MaxLog || n == 0 || h.Log[n-1] != r {
				t.Fatalf("log %+v", h.Log)
			}
			if kept := dips[max(0, len(dips)-judge.MaxDips):]; !slices.Equal(h.Run.Dips, kept) {
				t.Fatalf("dips %v, want %v", h.Run.Dips, kept)
			}
			if !reflect.DeepEqual(log, slices.Clone(was.Log)) {
				t.Fatalf("an earlier log was changed: %+v", was.Log)
			}
		}
	})
}
