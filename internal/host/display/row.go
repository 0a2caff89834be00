// SPDX-License-Identifier: BSD-2-Clause

package display

import (
	"fmt"
	"strings"
	"time"

	"satld/internal/model/remedy"
	"satld/internal/util/escape"
)

// Row is one thing that a command waits for. All its texts may come from users.
//
//	Name      State     Text                Awaits                  timer
//	shop_web  updating  3/3 serving, 1 new; web.2 healthy, watching 9 of 15 s
type Row struct {
	Name, State string
	Tone        Tone // of State
	Text        string
	Awaits      string
	Since       time.Time     // when the timer began; zero once nothing is awaited
	Limit       time.Duration // when the timer ends, or 0
	Details     []Detail      // below the row, if the window has room; the first one matters most
	// Lines take the row's place without a terminal. Each is printed when it changes, unless it is empty.
	Lines []string
}

// Detail is a text with a label, such as "log".
type Detail struct {
	Label, Text string
	Advice      remedy.Advice // in place of Text
}

func (r Row) waits() bool { return !r.Since.IsZero() }

// timer returns the text that follows Awaits.
func (r Row) timer(now time.Time) string {
	passed := max(now.Sub(r.Since), 0)
	switch limit := r.Limit.Round(time.Second); {
	case !r.waits():
		return ""
	case limit <= 0:
		return " (" + Duration(passed) + ")"
	case limit < time.Minute:
		return fmt.Sprintf(" %d of %s", min(passed, limit)/time.Second, Duration(limit))
	default:
		return " " + Duration(min(passed, limit)) + " of " + Duration(limit)
	}
}

// whole returns Text and Awaits as one escaped text.
func (r Row) whole() string {
	if r.Text == "" || r.Awaits == "" {
		return escape.Line(r.Text + r.Awaits)
	}
	return escape.Line(r.Text + "; " + r.Awaits)
}

// Duration formats a duration in whole seconds: "9 s", "1 min 5 s", "2 h".
func Duration(d time.Duration) string {
	var parts []string
	if hours := d / time.Hour; hours > 0 {
		parts = append(parts, fmt.Sprintf("%d h", hours))
	}
	if minutes := d % time.Hour / time.Minute; minutes > 0 {
		parts = append(parts, fmt.Sprintf("%d min", minutes))
	}
	if seconds := d % time.Minute / time.Second; seconds > 0 || len(parts) == 0 {
		parts = append(parts, fmt.Sprintf("%d s", seconds))
	}
	return strings.Join(parts, " ")
}
