// SPDX-License-Identifier: BSD-2-Clause

package timeline

import (
	"fmt"
	"strings"
	"time"

	"satld/api/satl"
)

// Level is what a bar shows.
type Level int

// The levels, the worst first.
const (
	Down Level = iota
	Degraded
	Up
	Idle
	NoData
	levels
)

// Levels lists them in the order of a legend.
var Levels = []Level{Up, Degraded, Down, Idle, NoData}

// String returns the name that the legend shows.
func (l Level) String() string { return [...]string{"down", "degraded", "up", "idle", "no data"}[l] }

// Class returns the level's CSS class.
func (l Level) Class() string { return [...]string{"down", "degraded", "up", "idle", "unknown"}[l] }

// tally is how long a service was at each level.
type tally [levels]time.Duration

func tallyOf(p satl.Period) tally {
	return tally{Up: p.Up, Degraded: p.Degraded, Down: p.Down, Idle: p.Idle}
}

func (t *tally) add(other tally) {
	for l, d := range other {
		t[l] += d
	}
}

func (t tally) sum() (all time.Duration) {
	for _, d := range t {
		all += d
	}
	return all
}

// level returns any trouble, however short it was, and else what has lasted longest.
func (t tally) level() Level {
	switch {
	case t[Down] > 0:
		return Down
	case t[Degraded] > 0:
		return Degraded
	case t[Up] > t[NoData] && t[Up] >= t[Idle]:
		return Up
	case t[Idle] > t[NoData]:
		return Idle
	}
	return NoData
}

// percent returns the share of the time in which the service served, of that in which it should have, or "" if there
// was none. It rounds down, so only a service without any outage has 100 %.
func (t tally) percent() string {
	served := t[Up] + t[Degraded]
	switch {
	case served+t[Down] == 0:
		return ""
	case t[Down] == 0:
		return "100 %"
	case served == 0:
		return "0 %"
	}
	hundredths := min(int(10000*float64(served)/float64(served+t[Down])), 9999)
	return fmt.Sprintf("%d.%02d %%", hundredths/100, hundredths%100)
}

// trouble returns the worst that has happened and for how long, or "".
func (t tally) trouble() string {
	if l := t.level(); l <= Degraded {
		return l.String() + " " + Length(t[l])
	}
	return ""
}

// String returns the levels with their times: "down 12 s, up 29 min 48 s".
func (t tally) String() string {
	var parts []string
	for l, d := range t {
		if d > 0 {
			parts = append(parts, Level(l).String()+" "+Length(d))
		}
	}
	return strings.Join(parts, ", ")
}

// Length returns a time in one or two units. It is at least a second.
func Length(d time.Duration) string {
	s := max(int(d.Round(time.Second)/time.Second), 1)
	two := func(n int, unit string, rest int, small string) string {
		if rest == 0 {
			return fmt.Sprint(n, " ", unit)
		}
		return fmt.Sprint(n, " ", unit, " ", rest, " ", small)
	}
	switch {
	case s < 60:
		return fmt.Sprint(s, " s")
	case s < 3600:
		return two(s/60, "min", s%60, "s")
	case s < 48*3600:
		return two(s/3600, "h", s/60%60, "min")
	}
	return two(s/(24*3600), "days", s/3600%24, "h")
}
