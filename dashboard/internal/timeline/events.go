// SPDX-License-Identifier: BSD-2-Clause

package timeline

import (
	"fmt"
	"slices"
	"time"

	"satld/api/satl"
)

// Event is a deploy, or a time in which a service was not simply up. Unlike a bar, it has its exact times.
type Event struct {
	Start, End time.Time // End is zero for a deploy
	Class      string    // of its bar or its mark
	Path       string    // likewise, for a bar at 0
	Text       string    // "down 12 s"
}

// Events returns those of a timeline, the last to end first.
func Events(t satl.Timeline) (all []Event) {
	for _, s := range stretches(t.Periods) {
		if s.level != Up {
			all = append(all, Event{s.start, s.end, s.level.Class(), Run{Level: s.level, To: 1}.Path(), s.String()})
		}
	}
	for _, d := range t.Deploys {
		result := resultOf(d.Outcome)
		all = append(all, Event{Start: d.At, Class: result.Class(), Path: Mark{Result: result}.Path(), Text: describe(d)})
	}
	slices.SortStableFunc(all, func(a, b Event) int { return a.last().Compare(b.last()) })
	slices.Reverse(all)
	return all
}

func (e Event) last() time.Time {
	if e.End.IsZero() {
		return e.Start
	}
	return e.End
}

// stretch is a row of periods with the same level.
type stretch struct {
	start, end time.Time
	level      Level
	lasted     time.Duration // at that level. It is less than the stretch where close outages were joined
}

func (s stretch) String() string {
	text := fmt.Sprint(s.level, " ", Length(s.lasted))
	if s.end.Sub(s.start)-s.lasted >= time.Second {
		text += " in all"
	}
	return text
}

// stretches joins the neighbours that have the same level, and fills the gaps between periods.
func stretches(periods []satl.Period) (all []stretch) {
	add := func(next stretch) {
		if n := len(all); n > 0 && all[n-1].level == next.level {
			all[n-1].end, all[n-1].lasted = next.end, all[n-1].lasted+next.lasted
		} else {
			all = append(all, next)
		}
	}
	for i, p := range periods {
		if i > 0 && periods[i-1].End.Before(p.Start) {
			add(stretch{periods[i-1].End, p.Start, NoData, p.Start.Sub(periods[i-1].End)})
		}
		whole := tallyOf(p)
		add(stretch{p.Start, p.End, whole.level(), whole[whole.level()]})
	}
	return all
}
