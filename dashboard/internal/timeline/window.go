// SPDX-License-Identifier: BSD-2-Clause

package timeline

import (
	"strings"
	"time"
)

const day = 24 * time.Hour

// Window is the time that a line covers. It ends now.
type Window struct {
	Name   string // as in `satl incidents --since`
	Title  string
	Length time.Duration
	Step   time.Duration // of a bar
}

// Default is the window of a page that names none.
var Default = Window{"24h", "24 hours", day, 30 * time.Minute}

// Windows are those that a viewer can choose.
var Windows = []Window{
	{"1h", "1 hour", time.Hour, time.Minute},
	Default,
	{"7d", "7 days", 7 * day, 3 * time.Hour},
	{"30d", "30 days", 30 * day, 12 * time.Hour},
}

// Last returns the window as it follows "the last": hour, 7 days.
func (w Window) Last() string { return strings.TrimPrefix(w.Title, "1 ") }

// Bars returns the number of bars. They begin at round times, so that an outage stays in its bar, and the first and
// the last one together make a step.
func (w Window) Bars() int { return int(w.Length/w.Step) + 1 }
