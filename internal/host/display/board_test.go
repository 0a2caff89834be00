// SPDX-License-Identifier: BSD-2-Clause

package display

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/charmbracelet/x/ansi"
	"pgregory.net/rapid"

	"satld/internal/model/remedy"
	"satld/test/terminal"
	"satld/test/testutil"
)

func open(t *testing.T, columns, rows uint16, env ...string) (*terminal.Terminal, Stream) {
	for _, pair := range append([]string{"TERM=xterm", "NO_COLOR="}, env...) {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
	screen := terminal.Open(t, columns, rows)
	return screen, Of(screen.TTY)
}

func watching(name string) Row {
	return Row{
		Name: name, State: "updating", Tone: Busy, Text: "3/3 serving, 1 new", Awaits: "web.2 healthy, watching",
		Since: time.Now(), Limit: time.Hour, Lines: []string{name + ": watching"},
	}
}

func TestRowsChangeInPlace(t *testing.T) {
	screen, out := open(t, 80, 24)
	b := NewBoard(out, Hints{})
	b.Set("web", watching("web"))
	first := screen.Await(`\Aweb  updating  3/3 serving, 1 new; web.2 healthy, watching \d+ s of 1 h\n\z`)
	screen.Await(`\Aweb  updating  .* watching [1-9]\d* s of 1 h\n\z`) // without another Set
	b.Print(out, out.Warning("port 80 is taken"))
	b.Set("web", Row{Name: "web", State: "serving", Tone: Good, Text: "3/3 tasks"})
	b.Keep()
	if got, _ := screen.Wait(); got != "WARNING: port 80 is taken\nweb  serving   3/3 tasks\n" {
		t.Errorf("the last screen is:\n%s", got)
	}
	if last := screen.Last(); !first.Shows(terminal.Cyan, "updating") || !last.Shows(terminal.Yellow, "WARNING:") || !last.Shows(terminal.Green, "serving") {
		t.Errorf("colours are missing: %q", screen.Raw())
	}
}

func TestLongWaitSaysHowToEndIt(t *testing.T) {
	screen, out := open(t, 80, 24)
	b := NewBoard(out, Hints{Terminal: "Ctrl-C ends the wait."})
	b.mu.Lock()
	b.began = b.began.Add(-longWait)
	b.mu.Unlock()
	b.Set("web", watching("web"))
	screen.Await(`^web .*\nCtrl-C ends the wait.\n\z`)
	b.Clear()
	if got, _ := screen.Wait(); got != "" {
		t.Errorf("the last screen is:\n%s", got)
	}
}

func TestSmallWindowsStayClean(t *testing.T) {
	for _, size := range [][2]uint16{{80, 24}, {80, 5}, {30, 24}, {12, 3}, {200, 2}} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			screen, out := open(t, size[0], size[1])
			fmt.Fprintln(out, "before")
			b := NewBoard(out, Hints{Terminal: "Ctrl-C ends the wait."})
			for i := range 60 {
				r := watching(fmt.Sprint("a_service_with_a_rather_long_name_", i))
				r.Details = []Detail{{Label: "log", Text: strings.Repeat("\u4e16\u754c \x1b[2J\n", 40)}}
				b.Set(r.Name, r)
				b.refresh()
			}
			b.Clear()
			if got, _ := screen.Wait(); got != "before\n" {
				t.Errorf("the last screen is:\n%s", got)
			}
		})
	}
}

func TestFullWindowKeepsWhatIsAwaited(t *testing.T) {
	var rows []Row
	for i := range 9 {
		rows = append(rows, Row{Name: fmt.Sprint("done", i), State: "serving", Tone: Good})
	}
	rows = append(rows, watching("web"), Row{Name: "db", State: "failed", Tone: Bad})
	got := strings.Join(newFrame(Stream{}, rows, 50, 3, time.Now()).lines(rows, ""), "\n")
	if want := "db     failed\nweb    updating  3/3 serving, 1 new;... 0 s of 1 h\n... and 9 more"; got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestFramesFitAndAreText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringOfN(rapid.RuneFrom([]rune("ab `satl \n\t\r\x1b\u009b\u4e16\u202e")), 0, 120, -1)
		rows := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Row {
			r := Row{Name: text.Draw(t, "name"), State: text.Draw(t, "state"), Text: text.Draw(t, "text"), Awaits: text.Draw(t, "awaits"), Since: time.Now()}
			r.Details = []Detail{{Label: "log", Text: text.Draw(t, "detail")}, {Label: "try", Advice: remedy.Say(text.Draw(t, "advice"))}}
			return r
		}), 0, 8).Draw(t, "rows")
		width, height := rapid.IntRange(1, 120).Draw(t, "width"), rapid.IntRange(1, 60).Draw(t, "height")
		lines := newFrame(Stream{}, rows, width, height, time.Now()).lines(rows, text.Draw(t, "footer"))
		if len(lines) > height {
			t.Fatalf("%d lines", len(lines))
		}
		for _, line := range lines {
			if ansi.StringWidth(line) > width || strings.ContainsAny(line, "\n\t\r\x1b\u009b\u202e") {
				t.Fatalf("line %q", line)
			}
		}
	})
}

func TestTerminalsWithoutColoursOrCursor(t *testing.T) {
	for env, want := range map[string]string{"NO_COLOR=1": "web  updating  3/3 serving, 1 new\n", "TERM=dumb": "web: watching\n"} {
		t.Run(env, func(t *testing.T) {
			screen, out := open(t, 80, 24, env)
			b := NewBoard(out, Hints{})
			b.Set("web", watching("web"))
			b.refresh()
			b.Keep()
			out.Warn("port 80 is taken")
			out.Fail("it has failed")
			if got, _ := screen.Wait(); got != want+"WARNING: port 80 is taken\nit has failed\n" {
				t.Errorf("the last screen is:\n%s", got)
			}
			if raw := screen.Raw(); strings.Contains(raw, ansi.ResetStyle) || env == "TERM=dumb" && strings.Contains(raw, "\x1b") {
				t.Errorf("the output is %q", raw)
			}
		})
	}
}

func TestLogHasEachChangeAndNoLongSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testutil.Buffer
		b := NewBoard(Of(&log), Hints{Log: "It goes on."})
		row := watching("web")
		for range 65 {
			b.Set("web", row)
			time.Sleep(time.Second)
		}
		b.Set("web", Row{Name: "web", Lines: []string{"web: \x1b[2Jserving"}})
		b.Keep()
		Of(&log).Warn("port 80 is taken")
		const want = `web: watching
still waiting after 30 s | web updating: 3/3 serving, 1 new; web.2 healthy, watching 30 s of 1 h
It goes on.
still waiting after 1 min | web updating: 3/3 serving, 1 new; web.2 healthy, watching 1 min of 1 h
web: \x1b[2Jserving
port 80 is taken
`
		if log.String() != want {
			t.Errorf("got:\n%s", &log)
		}
	})
}

func TestTimer(t *testing.T) {
	now := time.Now()
	for want, r := range map[string]Row{
		"":                     {},
		" (0 s)":               {Since: now.Add(time.Minute)},
		" (1 h 5 s)":           {Since: now.Add(-time.Hour - 5*time.Second)},
		" 9 of 15 s":           {Since: now.Add(-9900 * time.Millisecond), Limit: 15 * time.Second},
		" 15 of 15 s":          {Since: now.Add(-time.Hour), Limit: 15 * time.Second},
		" 1 min 10 s of 5 min": {Since: now.Add(-70 * time.Second), Limit: 5 * time.Minute},
	} {
		if got := r.timer(now); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
