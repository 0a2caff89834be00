// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"fmt"
	"time"
)

// moment is a time as seen from the daemon's clock, which may differ from that of the client and the browser.
// Every time on a page is one, and is shown in the zone of now.
type moment struct{ at, now time.Time }

// Known reports whether the moment is more than the time of the request, which stands for an unknown one.
func (m moment) Known() bool { return !m.at.IsZero() && !m.at.Equal(m.now) }

// Age returns the time since then, in one or two units.
func (m moment) Age() string {
	switch s := int(max(m.now.Sub(m.at), 0).Seconds()); {
	case s < 60:
		return fmt.Sprintf("%d s", s)
	case s < 3600:
		return fmt.Sprintf("%d min", s/60)
	case s < 48*3600:
		return fmt.Sprintf("%d h %d min", s/3600, s/60%60)
	default:
		return fmt.Sprintf("%d days", s/(24*3600))
	}
}

// Exact returns the time in RFC 3339.
func (m moment) Exact() string { return m.local().Format(time.RFC3339) }

// Clock returns the time for a reader: "May 1 14:03:10 CEST".
func (m moment) Clock() string { return m.day() + m.local().Format(" 15:04:05 MST") }

// Minute is Clock without the seconds.
func (m moment) Minute() string { return m.day() + m.local().Format(" 15:04 MST") }

// until returns the time from the moment to a later one: "May 1 14:03:10 to 14:03:22 CEST".
func (m moment) until(at time.Time) string {
	end := moment{at, m.now}
	const dayAndZone = time.DateOnly + " MST"
	switch {
	case !at.Before(m.now):
		return m.Clock() + " until now"
	case m.local().Format(dayAndZone) == end.local().Format(dayAndZone):
		return m.day() + m.local().Format(" 15:04:05 to ") + end.local().Format("15:04:05 MST")
	}
	return m.Clock() + " to " + end.Clock()
}

func (m moment) local() time.Time { return m.at.In(m.now.Location()) }

// day returns the date. It has the year only where a reader could take it for another one.
func (m moment) day() string {
	const halfYear = 180 * 24 * time.Hour
	if m.now.Sub(m.at).Abs() > halfYear {
		return m.local().Format("Jan 2 2006")
	}
	return m.local().Format("Jan 2")
}
