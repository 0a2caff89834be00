// SPDX-License-Identifier: BSD-2-Clause

// Package timeline turns the periods of a service into a line of bars, a percentage and a list of events.
//
// Rules: docs/reference/dashboard.md.
package timeline

import (
	"math"
	"time"

	"satld/api/satl"
	"satld/internal/util/loop"
)

// Line is the drawing of a satl.Timeline.
type Line struct {
	Bars    int
	Runs    []Run
	Marks   []Mark
	Percent string // "" unless the service should have served at some time
	Trouble string // "down 12 s", or ""
	Summary string // of all bars, for those who cannot see them
}

// Run is one bar, or several that are alike. A page with a thousand services cannot afford an element for each bar.
type Run struct {
	Level    Level
	From, To int
	Title    string
}

// Grid is the bars of a window at one time. All lines of a page share it.
type Grid struct {
	edges []time.Time // of the bars, so one more than these
	names []string    // of the edges
	step  time.Duration
}

const timeLayout = "Jan 2 15:04"

// Grid returns the bars that end now. Their titles are in the zone of that time.
func (w Window) Grid(now time.Time) Grid {
	g := Grid{edges: make([]time.Time, w.Bars()+1), step: w.Step}
	since := now.Add(-w.Length)
	for i := range g.edges {
		g.edges[i] = since.Truncate(w.Step).Add(time.Duration(i) * w.Step)
	}
	g.edges[0], g.edges[w.Bars()] = since, now
	for _, edge := range g.edges {
		g.names = append(g.names, edge.Format(timeLayout))
	}
	return g
}

// bar returns the index of the bar with a time, or of the nearest one.
func (g Grid) bar(at time.Time) int {
	return min(max(int(at.Sub(g.edges[0].Truncate(g.step))/g.step), 0), len(g.edges)-2)
}

// Draw returns the line of a service.
func (g Grid) Draw(t satl.Timeline) Line {
	bars := g.tallies(t.Periods)
	line := Line{Bars: len(bars), Marks: g.marks(t.Deploys)}
	var total tally
	for from, to := 0, 0; from < len(bars); from = to {
		run, level := bars[from], bars[from].level()
		for to = from + 1; to < len(bars) && alike(bars[to-1], bars[to]); to++ {
			run.add(bars[to])
		}
		total.add(run)
		what := run.String()
		if level == NoData && run.sum() == run[NoData] {
			what = NoData.String()
		}
		zone, _ := g.edges[to].Zone()
		line.Runs = append(line.Runs, Run{level, from, to, g.names[from] + " to " + g.names[to] + " " + zone + ": " + what})
	}
	line.Percent, line.Trouble, line.Summary = total.percent(), total.trouble(), total.String()
	if line.Summary == "" {
		line.Summary = NoData.String()
	}
	return line
}

// alike reports whether two bars have nothing but the same level.
func alike(a, b tally) bool {
	l := a.level()
	return l == b.level() && a[l] == a.sum() && b[l] == b.sum()
}

// tallies returns those of the bars. The time before the first period is in none, so a new service has a bar at once.
func (g Grid) tallies(periods []satl.Period) []tally {
	bars := make([]tally, len(g.edges)-1)
	if len(periods) == 0 {
		return bars
	}
	for _, p := range periods {
		whole := tallyOf(p)
		for i := g.bar(p.Start); i <= g.bar(p.End); i++ {
			part := g.overlap(i, p.Start, p.End)
			for l, d := range whole {
				if d > 0 && part > 0 {
					bars[i][l] += time.Duration(math.Ceil(float64(d) * (float64(part) / float64(p.End.Sub(p.Start)))))
				}
			}
		}
	}
	for i := range bars {
		// Less than this is an error of rounding.
		if missing := g.overlap(i, periods[0].Start, g.edges[i+1]) - bars[i].sum(); missing >= time.Millisecond {
			bars[i][NoData] = missing
		}
	}
	return bars
}

// overlap returns how much of the time from start to end is in a bar. It is not positive if none is.
func (g Grid) overlap(bar int, start, end time.Time) time.Duration {
	start = loop.Later(start, g.edges[bar])
	return min(end.Sub(start), g.edges[bar+1].Sub(start))
}
