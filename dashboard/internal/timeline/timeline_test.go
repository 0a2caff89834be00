// SPDX-License-Identifier: BSD-2-Clause

package timeline

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
)

var now = time.Date(2030, 1, 2, 12, 10, 0, 0, time.UTC)

// step is a level, and how long it lasts.
type step struct {
	level  Level
	length time.Duration
}

// timelineOf returns steps that end now.
func timelineOf(steps ...step) (t satl.Timeline) {
	end := now
	for _, s := range slices.Backward(steps) {
		var all tally
		all[s.level] = s.length
		if s.level != NoData {
			t.Periods = slices.Insert(t.Periods, 0, satl.Period{Start: end.Add(-s.length), End: end, Up: all[Up], Degraded: all[Degraded], Down: all[Down], Idle: all[Idle]})
		}
		end = end.Add(-s.length)
	}
	return t
}

func TestDraw(t *testing.T) {
	const h, m, s = time.Hour, time.Minute, time.Second
	for name, c := range map[string]struct {
		steps                  []step
		bars, percent, trouble string
	}{
		"nothing is known": {nil, "49 no data", "", ""},
		"always up":        {[]step{{Up, day}}, "49 up", "100 %", ""},
		"always down":      {[]step{{Down, day}}, "49 down", "0 %", "down 24 h"},
		"just created":     {[]step{{Up, 3 * s}}, "48 no data, 1 up", "100 %", ""},
		"a short outage":   {[]step{{Up, 23 * h}, {Down, s / 10}, {Up, h - s/10}}, "46 up, 1 down, 2 up", "99.99 %", "down 1 s"},
		"across two bars":  {[]step{{Up, 23 * h}, {Down, 30 * m}, {Up, 30 * m}}, "46 up, 1 down, 1 down, 1 up", "97.91 %", "down 30 min"},
		"degraded":         {[]step{{Up, 23 * h}, {Degraded, 90 * s}, {Up, h - 90*s}}, "46 up, 1 degraded, 2 up", "100 %", "degraded 1 min 30 s"},
		"stopped":          {[]step{{Up, 50 * m}, {Down, 30 * m}, {Up, 90 * m}, {Idle, 21*h + 10*m}}, "2 up, 1 down, 3 up, 43 idle", "82.35 %", "down 30 min"},
		"only stopped":     {[]step{{Idle, day}}, "49 idle", "", ""},
		"satld was off":    {[]step{{Up, 21 * m}, {NoData, 59 * m}, {Up, 22*h + 40*m}}, "1 up, 1 no data, 1 no data, 46 up", "100 %", ""},
	} {
		line := Default.Grid(now).Draw(timelineOf(c.steps...))
		var bars []string
		for _, r := range line.Runs {
			bars = append(bars, fmt.Sprint(r.To-r.From, " ", r.Level))
		}
		if got := strings.Join(bars, ", "); got != c.bars || line.Percent != c.percent || line.Trouble != c.trouble {
			t.Errorf("%s: got %q, %q, %q, want %q, %q, %q", name, got, line.Percent, line.Trouble, c.bars, c.percent, c.trouble)
		}
	}
}

func TestShortOutageInEachWindow(t *testing.T) {
	for _, w := range Windows {
		for _, ago := range []time.Duration{0, w.Length / 3, w.Length - time.Second} {
			line := w.Grid(now).Draw(timelineOf(step{Up, w.Length - ago - time.Second}, step{Down, time.Second}, step{Up, ago}))
			visible := slices.ContainsFunc(line.Runs, func(r Run) bool { return r.Level == Down })
			if !visible || !strings.HasPrefix(line.Percent, "99.9") || line.Trouble != "down 1 s" {
				t.Errorf("%s, %v ago: %+v", w.Name, ago, line)
			}
		}
	}
}

func TestJoinedOutagesAreSpread(t *testing.T) {
	joined := satl.Period{Start: now.Add(-70 * time.Minute), End: now.Add(-10 * time.Minute), Up: 58 * time.Minute, Down: 2 * time.Minute}
	line := Default.Grid(now).Draw(satl.Timeline{Periods: []satl.Period{joined}})
	want := []Run{
		{NoData, 0, 46, "Jan 1 12:10 to Jan 2 11:00 UTC: no data"},
		{Down, 46, 47, "Jan 2 11:00 to Jan 2 11:30 UTC: down 1 min, up 29 min"},
		{Down, 47, 48, "Jan 2 11:30 to Jan 2 12:00 UTC: down 1 min, up 29 min"},
		{NoData, 48, 49, "Jan 2 12:00 to Jan 2 12:10 UTC: no data"},
	}
	if !slices.Equal(line.Runs, want) || line.Percent != "96.66 %" {
		t.Errorf("got %+v", line)
	}
}

func TestMarks(t *testing.T) {
	line := Default.Grid(now).Draw(satl.Timeline{Deploys: []satl.DeployMark{
		{At: now.Add(-day), Revision: 1, Outcome: satl.OutcomeCompleted},
		{At: now.Add(-time.Minute), Revision: 2, Outcome: satl.OutcomeFailed},
		{At: now, Revision: 3, Rollback: true, Outcome: satl.OutcomeCompleted},
	}})
	want := []Mark{
		{0, Completed, []string{"Jan 1 12:10 UTC: deploy (revision 1, completed)"}},
		{48, Failed, []string{"Jan 2 12:09 UTC: deploy (revision 2, failed)", "Jan 2 12:10 UTC: rollback (revision 3, completed)"}},
	}
	if !reflect.DeepEqual(line.Marks, want) {
		t.Errorf("got %+v", line.Marks)
	}
}

func TestOnlyACompletedDeployLooksGood(t *testing.T) {
	for outcome, class := range map[satl.Outcome]string{
		satl.OutcomeCompleted: "deploy", satl.OutcomeFailed: "failed",
		satl.OutcomeRollingOut: "unfinished", satl.OutcomeHolding: "unfinished", satl.OutcomeSuperseded: "unfinished", "not run": "unfinished",
	} {
		line := Default.Grid(now).Draw(satl.Timeline{Deploys: []satl.DeployMark{{At: now, Outcome: satl.OutcomeCompleted}, {At: now, Outcome: outcome}}})
		if svg := string(line.SVG()); !strings.Contains(svg, `class="`+class+`"`) {
			t.Errorf("%s is not drawn as %s: %s", outcome, class, svg)
		}
	}
}

func TestEvents(t *testing.T) {
	const m, s = time.Minute, time.Second
	line := timelineOf(step{Idle, 5 * m}, step{NoData, 2 * m}, step{Down, 4 * s}, step{Down, 6 * s}, step{Up, 9 * m}, step{Down, 20 * s}, step{Degraded, m})
	joined := satl.Period{Start: line.Periods[0].Start.Add(-time.Hour), End: line.Periods[0].Start, Up: 58 * m, Down: 2 * m}
	line.Periods = slices.Insert(line.Periods, 0, joined)
	line.Deploys = []satl.DeployMark{{At: now.Add(-30 * s), Revision: 2, Outcome: satl.OutcomeFailed}}
	var got []string
	for _, e := range Events(line) {
		got = append(got, e.Start.Format("15:04:05 ")+e.Text)
	}
	want := []string{
		"12:09:00 degraded 1 min", "12:09:30 deploy (revision 2, failed)", "12:08:40 down 20 s", "11:59:30 down 10 s",
		"11:57:30 no data 2 min", "11:52:30 idle 5 min", "10:52:30 down 2 min in all",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}
