// SPDX-License-Identifier: BSD-2-Clause

// Package display shows what a command waits for: in lines that change in place on a terminal, and in plain lines
// elsewhere. It never reads from a terminal or changes its modes, so a killed command leaves nothing to restore.
//
// Rules: docs/reference/progress.md.
package display

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/charmbracelet/x/ansi"
	"golang.org/x/term"

	"satld/internal/model/remedy"
	"satld/internal/util/escape"
)

// Tone is the meaning of a text, which selects its colour.
type Tone int

// The tones.
const (
	Plain Tone = iota
	Faint
	Busy
	Good
	Warning
	Bad
)

// styles use only the basic colours, which each terminal adapts to its background.
var styles = map[Tone]ansi.Style{
	Faint:   ansi.Style{}.Faint(),
	Busy:    ansi.Style{}.ForegroundColor(ansi.Cyan),
	Good:    ansi.Style{}.ForegroundColor(ansi.Green),
	Warning: ansi.Style{}.Bold().ForegroundColor(ansi.Yellow),
	Bad:     ansi.Style{}.Bold().ForegroundColor(ansi.Red),
}

// WarningLabel begins a warning.
const WarningLabel = "WARNING: "

// Stream is the standard output or the standard error of a command.
type Stream struct {
	io.Writer
	Terminal bool // a person reads it

	fd         int
	escapes    bool // it understands escape sequences
	withColour bool
}

// dockerStream is a stream of Docker's CLI.
type dockerStream interface {
	FD() uintptr
	IsTerminal() bool
}

// Of returns the Stream of a writer. It obeys NO_COLOR and TERM=dumb.
func Of(w io.Writer) Stream {
	s := Stream{Writer: w}
	switch w := w.(type) {
	case *os.File:
		s.fd = int(w.Fd())
		s.Terminal = term.IsTerminal(s.fd)
	case dockerStream:
		s.fd, s.Terminal = int(w.FD()), w.IsTerminal()
	}
	s.escapes = s.Terminal && os.Getenv("TERM") != "dumb"
	s.withColour = s.escapes && os.Getenv("NO_COLOR") == ""
	return s
}

// room returns the size of a terminal without its last row, which the cursor needs, and its last column, at which
// terminals differ in when they wrap. It is zero if the size is unknown, as on a serial console.
func (s Stream) room() (width, height int) {
	if !s.Terminal {
		return 0, 0
	}
	width, height, err := term.GetSize(s.fd)
	if err != nil || width < 2 || height < 2 {
		return 0, 0
	}
	return width - 1, height - 1
}

// Width returns the room in a line of a terminal, or 0 if there is no limit.
func (s Stream) Width() int {
	width, _ := s.room()
	return width
}

// Live reports whether lines can change in place.
func (s Stream) Live() bool {
	return s.escapes && s.Width() > 0
}

// Paint returns a text in a tone, or unchanged if the stream has no colours.
func (s Stream) Paint(tone Tone, text string) string {
	if !s.withColour || tone == Plain || text == "" {
		return text
	}
	return styles[tone].Styled(text)
}

// Warning returns a warning with its line end. On a terminal it is wrapped, and stands out by WarningLabel. Scripts get the
// text with or without that label, as it is given.
func (s Stream) Warning(text string) string {
	return s.warning(text, remedy.Say(strings.TrimPrefix(text, WarningLabel)))
}

func (s Stream) warning(line string, advice remedy.Advice) string {
	if !s.Terminal {
		return escape.Line(line) + "\n"
	}
	lines := WrapAdvice(WarningLabel, advice, s.Width())
	return s.Paint(Warning, WarningLabel) + strings.TrimPrefix(strings.Join(lines, "\n"), WarningLabel) + "\n"
}

// Warn prints a Warning.
func (s Stream) Warn(text string) { fmt.Fprint(s, s.Warning(text)) }

// WarnWithAdvice prints a warning that has two forms: a line for scripts, and advice for a terminal, which shows its YAML as a file has it.
func (s Stream) WarnWithAdvice(line string, advice remedy.Advice) {
	fmt.Fprint(s, s.warning(line, advice))
}

// Fail prints the error that ends a command. Its first line stands out. The caller escapes the text.
func (s Stream) Fail(text string) {
	first, _, _ := strings.Cut(text, "\n")
	fmt.Fprintln(s, s.Paint(Bad, s.Fold(first))+s.Fold(text[len(first):]))
}

// Fold breaks the lines of a text that are too long for a terminal between their words. Indented lines stay whole,
// because they are there to be copied. The caller escapes the text.
func (s Stream) Fold(text string) string { return fold(text, s.Width()) }
