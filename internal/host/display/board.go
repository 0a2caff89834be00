// SPDX-License-Identifier: BSD-2-Clause

package display

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/charmbracelet/x/ansi"

	"satld/internal/util/escape"
	"satld/internal/util/loop"
)

const (
	// tick is the time between two frames.
	tick = 100 * time.Millisecond
	// longWait is when a wait begins to say how to end it.
	longWait = 10 * time.Second
	// silence is how long a log goes without a line. Some CI systems end a job that prints nothing.
	silence = 30 * time.Second
	// mostNamed is how many rows that line names.
	mostNamed = 3
)

// Hints say how to end a wait. Each may be "".
type Hints struct {
	Terminal string // for a person
	Log      string // for the author of a script
}

// Board shows the rows of one wait. Its timers go on while the command waits for an answer. All other output of the
// command must go through Print until the board has ended.
type Board struct {
	out   Stream
	live  bool
	hints Hints
	began time.Time
	stop  func() // returns when the ticks have ended

	mu      sync.Mutex
	rows    []Row
	index   map[string]int // into rows, by key
	drawn   []string       // the lines above the cursor
	printed time.Time      // when a log got its last line
}

// NewBoard returns an empty board. The caller must end it with Keep or Clear.
func NewBoard(out Stream, hints Hints) *Board {
	b := &Board{out: out, live: out.Live(), hints: hints, began: time.Now(), printed: time.Now(), index: map[string]int{}}
	ctx, cancel := context.WithCancel(context.Background())
	done := loop.Go(func() {
		for loop.Sleep(ctx, tick) {
			b.refresh()
		}
	})
	b.stop = func() { cancel(); <-done }
	return b
}

// Set adds a row, or replaces the one with the same key.
func (b *Board) Set(key string, r Row) {
	b.mu.Lock()
	defer b.mu.Unlock()
	i, known := b.index[key]
	if !known {
		i, b.index[key], b.rows = len(b.rows), len(b.rows), append(b.rows, Row{})
	}
	old := b.rows[i]
	jitters := r.Since.Sub(old.Since).Abs() < time.Second/2 // with the latency of a poll
	goesOn := r.Limit == 0 && r.Awaits != "" && r.Awaits == old.Awaits
	if r.waits() && old.waits() && (jitters || goesOn) {
		r.Since = old.Since
	}
	b.rows[i] = r
	for _, line := range r.Lines {
		if !b.live && line != "" && !slices.Contains(old.Lines, line) {
			b.log(line)
		}
	}
}

// Print prints whole lines above the rows. to may be another stream on the same terminal. The caller escapes the text.
func (b *Board) Print(to io.Writer, text string) {
	if text == "" {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.draw(nil)
	fmt.Fprint(to, text)
}

// Keep ends the board, and leaves all its rows on the screen, without their timers and details.
func (b *Board) Keep() {
	b.Clear()
	if !b.live {
		return
	}
	width, height := b.out.room()
	f := newFrame(b.out, b.rows, width, height, time.Now())
	for _, r := range b.rows {
		r.Since, r.Awaits = time.Time{}, ""
		fmt.Fprintln(b.out, strings.Join(f.row(r), "\n"))
	}
}

// Clear ends the board, and takes its rows off the screen.
func (b *Board) Clear() {
	b.stop()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.draw(nil)
}

func (b *Board) refresh() {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if !b.live {
		b.breakSilence(now)
		return
	}
	footer := ""
	if now.Sub(b.began) >= longWait {
		footer = b.hints.Terminal
	}
	if width, height := b.out.room(); width > 0 {
		b.draw(newFrame(b.out, b.rows, width, height, now).lines(b.rows, footer))
	}
}

// draw replaces the lines above the cursor, in one write that erases nothing beforehand, so that it does not flicker.
func (b *Board) draw(lines []string) {
	if slices.Equal(lines, b.drawn) {
		return
	}
	var text strings.Builder
	text.WriteString("\r") // the terminal may have echoed ^C
	if len(b.drawn) > 0 {
		text.WriteString(ansi.CursorUp(len(b.drawn)))
	}
	text.WriteString(ansi.ResetModeAutoWrap) // terminals differ in the width of some characters
	for _, line := range lines {
		text.WriteString(line + ansi.EraseLineRight + "\n")
	}
	text.WriteString(ansi.SetModeAutoWrap + ansi.EraseScreenBelow)
	fmt.Fprint(b.out, text.String())
	b.drawn = lines
}

// breakSilence tells a log what is still awaited.
func (b *Board) breakSilence(now time.Time) {
	if now.Sub(b.printed) < silence {
		return
	}
	line, waiting := "still waiting after "+Duration(now.Sub(b.began)), 0
	for _, r := range b.rows {
		if !r.waits() {
			continue
		}
		if waiting++; waiting <= mostNamed {
			line += fmt.Sprintf(" | %s %s: %s%s", r.Name, r.State, r.whole(), r.timer(now))
		}
	}
	if waiting > mostNamed {
		line += fmt.Sprintf(" | and %d more", waiting-mostNamed)
	}
	b.log(line)
	if b.hints.Log != "" {
		b.log(b.hints.Log)
		b.hints.Log = ""
	}
}

func (b *Board) log(line string) {
	fmt.Fprintln(b.out, strings.TrimSpace(escape.Line(line)))
	b.printed = time.Now()
}
