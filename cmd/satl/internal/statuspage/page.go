// SPDX-License-Identifier: BSD-2-Clause

// Package statuspage lays out the status of a cluster and its services to fit a terminal.
package statuspage

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/docker/cli/cli/streams"
	"github.com/mattn/go-runewidth"

	"satld/cmd/satl/internal/output"
)

// WatchInterval is the time between two refreshes of a watch.
const WatchInterval = time.Second

// Screen is the room for output. The zero value has no limits.
type Screen struct{ Width, Height int }

// ScreenOf returns the room on a terminal, without its last row, which the cursor needs, and its last
// column, at which terminals differ in when they wrap.
func ScreenOf(out *streams.Out) Screen {
	height, width := out.GetTtySize()
	if height < 2 || width < 2 {
		return Screen{}
	}
	return Screen{Width: int(width) - 1, Height: int(height) - 1} //nolint:gosec // both have 16 bits
}

// Page is text that is wrapped to the width of a screen.
type Page struct {
	Screen
	Lines []string
}

func (p Page) String() string { return strings.Join(p.Lines, "\n") + "\n" }

// holds reports whether text fits into one line.
func (p Page) holds(text string) bool { return p.Width == 0 || runewidth.StringWidth(text) <= p.Width }

func (p Page) fits() bool { return p.Height == 0 || len(p.Lines) <= p.Height }

func (p *Page) blank() { p.Lines = append(p.Lines, "") }

// Add adds a label and text, which may come from users. Further lines are indented like the first.
func (p *Page) Add(label, text string) { p.AddAtMost(0, label, text) }

// AddAtMost is like Add, but cuts the text after n lines, unless n is 0.
func (p *Page) AddAtMost(n int, label, text string) {
	text = output.Printable(text)
	indent := runewidth.StringWidth(label)
	room := max(p.Width-indent, 4)
	for line := 1; p.Width > 0 && runewidth.StringWidth(text) > room; line++ {
		if line == n {
			text = runewidth.Truncate(text, room, "...")
			break
		}
		head := runewidth.Truncate(text, room, "")
		if i := strings.LastIndexByte(text[:len(head)+1], ' '); i > 0 {
			head = head[:i]
		}
		if head = outsideCommands(text, head); head == text {
			break
		}
		p.Lines = append(p.Lines, label+head)
		label, text = strings.Repeat(" ", indent), strings.TrimLeft(text[len(head):], " ")
	}
	p.Lines = append(p.Lines, label+text)
}

var pasteable = regexp.MustCompile("`satld? [^`]*`\\S*")

// outsideCommands moves the end of the first line of text out of a command, which could not be pasted with a line
// break. The terminal wraps a command that is longer than a line.
func outsideCommands(text, line string) string {
	for _, at := range pasteable.FindAllStringIndex(text, -1) {
		switch {
		case len(line) <= at[0] || len(line) >= at[1]:
		case at[0] > 0:
			return strings.TrimRight(text[:at[0]], " ")
		default:
			return text[:at[1]]
		}
	}
	return line
}

// Cut returns as much of the page as fits on its screen.
func (p Page) Cut() Page {
	if !p.fits() {
		more := len(p.Lines) - p.Height + 1
		p.Lines = p.Lines[:p.Height-1]
		p.AddAtMost(1, "", fmt.Sprintf("... and %d more lines", more))
	}
	return p
}

// Redraw shows the next text of a watch. On a terminal it overwrites the last one, because clearing
// the screen would flicker.
func Redraw(out *streams.Out, text string, first bool) error {
	switch {
	case out.IsTerminal():
		text = "\x1b[H" + strings.ReplaceAll(text, "\n", "\x1b[K\n") + "\x1b[J"
	case !first:
		text = "\n" + text
	}
	_, err := io.WriteString(out, text)
	return err
}
