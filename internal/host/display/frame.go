// SPDX-License-Identifier: BSD-2-Clause

package display

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"satld/internal/util/escape"
)

const (
	// leastText is how many columns a row's text needs beside its name and state. With fewer it goes below them.
	leastText = 24
	// leastState fits the usual states, so that the texts stay in place when a state changes.
	leastState = len("updating")
	// mostLines limits one text, which may be a line of a task's log.
	mostLines = 8
	ellipsis  = "..."
)

// frame lays rows out for a window. The cursor cannot return to a line that has left the window, so a frame never
// has more lines or columns than that.
type frame struct {
	Stream
	width, height int
	now           time.Time
	name, state   int // the widths of these columns
}

func newFrame(s Stream, rows []Row, width, height int, now time.Time) frame {
	f := frame{Stream: s, width: width, height: height, now: now, state: leastState}
	for _, r := range rows {
		f.name = max(f.name, ansi.StringWidth(escape.Line(r.Name)))
		f.state = max(f.state, ansi.StringWidth(escape.Line(r.State)))
	}
	f.name = min(f.name, max(width/3, len(ellipsis)+1))
	return f
}

// lines returns the fullest layout that fits, with a footer if that is not "".
func (f frame) lines(rows []Row, footer string) []string {
	var below []string
	if footer != "" {
		below = f.wrap("", footer, Faint)
	}
	if len(below) > f.height/2 {
		below = nil
	}
	room := f.height - len(below)
	const allDetails = 100
	for _, details := range []int{allDetails, 1, 0} {
		if lines, fits := f.full(rows, details, room); fits {
			return append(lines, below...)
		}
	}
	return append(f.compact(rows, room), below...)
}

// full returns the rows with all of their text, and with some of their details, if they fit into room lines.
func (f frame) full(rows []Row, details, room int) (lines []string, fits bool) {
	if len(rows) > room {
		return nil, false
	}
	for _, r := range rows {
		lines = append(lines, f.row(r)...)
		for _, d := range r.Details[:min(len(r.Details), details)] {
			lines = append(lines, f.detail(d)...)
		}
		if len(lines) > room {
			return nil, false
		}
	}
	return lines, true
}

func (f frame) detail(d Detail) (lines []string) {
	label := fmt.Sprintf("  %-7s", escape.Line(d.Label)+":")
	if d.Advice == nil {
		return f.wrap(label, d.Text, Plain)
	}
	for _, line := range WrapAdvice(label, d.Advice, f.width) {
		lines = append(lines, strings.Split(ansi.Hardwrap(line, f.width, true), "\n")...)
	}
	return lines
}

func (f frame) row(r Row) []string {
	head, timer := f.head(r), r.timer(f.now)
	used := ansi.StringWidth(head)
	switch {
	case used+ansi.StringWidth(r.whole()+timer) <= f.width:
		return []string{f.clip(head + strings.TrimSpace(r.whole()+timer))}
	case f.width-used < leastText:
		return append([]string{f.clip(head)}, f.wrap("  ", r.whole()+timer, Plain)...)
	case r.Text == "" || r.Awaits == "":
		return f.wrap(head, r.whole()+timer, Plain)
	}
	return append(f.wrap(head, r.Text, Plain), f.wrap(strings.Repeat(" ", used), r.Awaits+timer, Plain)...)
}

// compact returns at most room lines, one for each row. Rows that wait or have failed keep their place longest.
func (f frame) compact(rows []Row, room int) (lines []string) {
	all := len(rows)
	if all > room {
		rows = slices.SortedStableFunc(slices.Values(rows), func(a, b Row) int { return cmp.Compare(urgency(b), urgency(a)) })
		rows = rows[:max(room-1, 1)]
	}
	for _, r := range rows {
		timer := r.timer(f.now)
		text := ansi.Truncate(f.head(r)+r.whole(), max(f.width-len(timer), 0), ellipsis)
		lines = append(lines, f.clip(text+timer))
	}
	if len(rows) < min(all, room) {
		lines = append(lines, f.clip(f.Paint(Faint, fmt.Sprintf("... and %d more", all-len(rows)))))
	}
	return lines
}

func urgency(r Row) int {
	switch {
	case r.Tone == Bad, r.Tone == Warning:
		return 2
	case r.waits():
		return 1
	}
	return 0
}

// head returns the name and the state of a row. A long name loses its start, which the services of a stack share.
func (f frame) head(r Row) string {
	name, state := escape.Line(r.Name), escape.Line(r.State)
	if over := ansi.StringWidth(name) - f.name; over > 0 {
		name = ansi.TruncateLeft(name, over+len(ellipsis), ellipsis)
	}
	pad := func(text string, width int) string {
		return strings.Repeat(" ", max(width-ansi.StringWidth(text), 0)+2)
	}
	return name + pad(name, f.name) + f.Paint(r.Tone, state) + pad(state, f.state)
}

func (f frame) wrap(label, text string, tone Tone) []string {
	lines := Wrap(label, text, f.width, mostLines)
	for i, line := range lines {
		lines[i] = f.Paint(tone, f.clip(line))
	}
	return lines
}

func (f frame) clip(line string) string {
	return ansi.Truncate(strings.TrimRight(line, " "), f.width, ellipsis)
}
