// SPDX-License-Identifier: BSD-2-Clause

package terminal

import (
	"fmt"
	"html"
	"slices"
	"strings"
	"time"
)

// The geometry of a picture, in pixels.
const (
	cellWidth  = 8.4
	lineHeight = 19
	margin     = 16
)

// settled is how long a screen must stay to be part of a picture. Shorter ones are halves of a write.
const settled = 40 * time.Millisecond

const svgStyle = `text{font:14px ui-monospace,SFMono-Regular,Menlo,Consolas,"DejaVu Sans Mono",monospace;fill:#e6edf3;white-space:pre}
.faint{fill:#8b949e}.cyan{fill:#56d4dd}.green{fill:#56d364}.yellow{fill:#e3b341;font-weight:bold}.red{fill:#ff7b72;font-weight:bold}
`

// SVG returns a picture of a command and its frames, which plays them at their own speed, pauses, and repeats. It begins
// at the frame poster, which is also all that a viewer without animations shows.
func SVG(command string, columns int, frames []Frame, poster Frame, pause time.Duration) string {
	var kept []Frame
	rows := len(poster.Lines)
	for i, f := range frames {
		if i == len(frames)-1 || frames[i+1].At.Sub(f.At) >= settled {
			kept, rows = append(kept, f), max(rows, len(f.Lines))
		}
	}
	begun := kept[0].At
	length := kept[len(kept)-1].At.Sub(begun) + pause
	width, height := float64(columns)*cellWidth+2*margin, (rows+1)*lineHeight+2*margin

	var style, body strings.Builder
	body.WriteString(svgLine(0, Line{{Text: "$ ", Look: Faint}, {Text: command}}, ""))
	for n, r := range runsOf(kept, rows) {
		percent := func(at time.Time) float64 { return 100 * float64(at.Sub(begun)) / float64(length) }
		until, opacity := 100.0, 0
		if !r.until.IsZero() {
			until = percent(r.until)
		}
		if !r.since.After(poster.At) && (r.until.IsZero() || r.until.After(poster.At)) {
			opacity = 1
		}
		fmt.Fprintf(&style, "@keyframes a%d{0%%{opacity:0}%.2f%%{opacity:1}%.2f%%,100%%{opacity:0}}\n", n, percent(r.since), until)
		body.WriteString(svgLine(r.row+1, r.line, fmt.Sprintf(` style="opacity:%d;animation-name:a%d"`, opacity, n)))
	}
	fmt.Fprintf(&style, "@media (prefers-reduced-motion:no-preference){text{animation:%.2fs step-end %.2fs infinite}}\n", length.Seconds(), begun.Sub(poster.At).Seconds())
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%.0f" height="%d" viewBox="0 0 %.0[1]f %[2]d" xml:space="preserve" role="img">
<title>%s</title>
<style>
%s%s</style>
<rect width="100%%" height="100%%" rx="8" fill="#0d1117"/>
%s</svg>
`, width, height, html.EscapeString(command), svgStyle, &style, &body)
}

// run is a line that stays in its row for some time. until is zero if it stays to the end.
type run struct {
	row          int
	line         Line
	since, until time.Time
}

func runsOf(frames []Frame, rows int) (runs []run) {
	for row := range rows {
		var current run
		end := func(at time.Time) {
			if current.until = at; current.line.Text() != "" {
				runs = append(runs, current)
			}
		}
		for _, f := range frames {
			var line Line
			if row < len(f.Lines) {
				line = f.Lines[row]
			}
			if !slices.Equal(line, current.line) {
				end(f.At)
				current = run{row: row, line: line, since: f.At}
			}
		}
		end(time.Time{})
	}
	return runs
}

func svgLine(row int, line Line, attributes string) string {
	var spans strings.Builder
	for i, s := range line {
		if i == len(line)-1 {
			s.Text = strings.TrimRight(s.Text, " ")
		}
		if s.Look == Normal {
			spans.WriteString(html.EscapeString(s.Text))
		} else {
			fmt.Fprintf(&spans, `<tspan class="%s">%s</tspan>`, s.Look, html.EscapeString(s.Text))
		}
	}
	return fmt.Sprintf("<text x=\"%d\" y=\"%d\"%s>%s</text>\n", margin, margin+(row+1)*lineHeight-5, attributes, &spans)
}
