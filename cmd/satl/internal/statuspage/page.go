// SPDX-License-Identifier: BSD-2-Clause

// Package statuspage lays out the status of a cluster and its services to fit a terminal.
package statuspage

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/docker/cli/cli/streams"

	"satld/internal/host/display"
	"satld/internal/model/remedy"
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
func (p Page) holds(text string) bool { return p.Width == 0 || ansi.StringWidth(text) <= p.Width }

func (p Page) fits() bool { return p.Height == 0 || len(p.Lines) <= p.Height }

func (p *Page) blank() { p.Lines = append(p.Lines, "") }

// Add adds a label and text, which may come from users. Further lines are indented like the first.
func (p *Page) Add(label, text string) { p.AddAtMost(0, label, text) }

// AddAtMost is like Add, but cuts the text after n lines, unless n is 0.
func (p *Page) AddAtMost(n int, label, text string) {
	p.Lines = append(p.Lines, display.Wrap(label, text, p.Width, n)...)
}

var digits = regexp.MustCompile(`\d+`)

// AddLog adds the lines of a log. On a terminal it leaves out blank ones, and shows only the last of the lines that
// differ in nothing but numbers, as those do that each probe causes.
func (p *Page) AddLog(label string, lines []string) {
	form := func(line string) string { return digits.ReplaceAllString(line, "0") }
	count, last := map[string]int{}, map[string]int{}
	for i, line := range lines {
		count[form(line)]++
		last[form(line)] = i
	}
	for i, line := range lines {
		switch n := count[form(line)]; {
		case p.Width == 0:
			p.Add(label, line)
		case last[form(line)] != i, strings.TrimSpace(line) == "":
		case n > 1:
			p.Add(label, fmt.Sprintf("%s (the last of %d such lines)", line, n))
		default:
			p.Add(label, line)
		}
	}
}

// AddAdvice is like Add for advice, whose YAML gets a line for each key.
func (p *Page) AddAdvice(label string, advice remedy.Advice) {
	p.Lines = append(p.Lines, display.WrapAdvice(label, advice, p.Width)...)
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
