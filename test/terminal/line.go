// SPDX-License-Identifier: BSD-2-Clause

package terminal

import (
	"strings"

	"charm.land/cvt"
	uv "github.com/charmbracelet/ultraviolet"
	"github.com/charmbracelet/x/ansi"
)

// Look is the colour or intensity of a text.
type Look string

// The looks that our commands use.
const (
	Normal Look = ""
	Faint  Look = "faint"
	Cyan   Look = "cyan"
	Green  Look = "green"
	Yellow Look = "yellow"
	Red    Look = "red"
)

var colours = map[ansi.BasicColor]Look{ansi.Cyan: Cyan, ansi.Green: Green, ansi.Yellow: Yellow, ansi.Red: Red}

// Span is text with one look.
type Span struct {
	Text string
	Look Look
}

// Line is a line of a screen.
type Line []Span

// Text returns the characters of a line, without spaces at its end.
func (l Line) Text() string {
	var text strings.Builder
	for _, s := range l {
		text.WriteString(s.Text)
	}
	return strings.TrimRight(text.String(), " ")
}

// Shows reports whether a frame has a text in a look.
func (f Frame) Shows(look Look, text string) bool {
	for _, line := range f.Lines {
		for _, s := range line {
			if s.Look == look && strings.Contains(s.Text, text) {
				return true
			}
		}
	}
	return false
}

func linesOf(e *cvt.Emulator) (lines []Line) {
	for y := range e.ScrollbackLen() {
		lines = append(lines, lineOf(e.Width(), func(x int) *uv.Cell { return e.ScrollbackCellAt(x, y) }))
	}
	for y := range e.Height() {
		lines = append(lines, lineOf(e.Width(), func(x int) *uv.Cell { return e.CellAt(x, y) }))
	}
	for len(lines) > 0 && lines[len(lines)-1].Text() == "" {
		lines = lines[:len(lines)-1]
	}
	return lines
}

func lineOf(width int, at func(x int) *uv.Cell) (line Line) {
	for x := range width {
		c := at(x)
		if c == nil {
			break
		}
		colour, _ := c.Style.Fg.(ansi.BasicColor)
		look := colours[colour]
		if c.Style.Attrs&uv.AttrFaint != 0 {
			look = Faint
		}
		if len(line) == 0 || line[len(line)-1].Look != look {
			line = append(line, Span{Look: look})
		}
		line[len(line)-1].Text += c.Content
	}
	return line
}
