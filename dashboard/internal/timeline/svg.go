// SPDX-License-Identifier: BSD-2-Clause

package timeline

import (
	"fmt"
	"html"
	"html/template"
	"strings"
)

// A bar is 1 wide. The bars end at the height of 24, and the marks at 32.

// SVG returns the image of the line. With a thousand services, a template for it would take a quarter of the page's time.
func (l Line) SVG() template.HTML {
	var b strings.Builder
	path := func(class, data, title string) {
		fmt.Fprintf(&b, `<path class="%s" d="%s"><title>%s</title></path>`, class, data, html.EscapeString(title))
	}
	fmt.Fprintf(&b, `<svg class="line" role="img" aria-label="%s" viewBox="0 0 %d 32" preserveAspectRatio="none">`, html.EscapeString(l.Summary), l.Bars)
	for _, r := range l.Runs {
		path(r.Level.Class(), r.Path(), r.Title)
	}
	for _, m := range l.Marks {
		path(m.Result.Class(), m.Path(), strings.Join(m.Titles, "\n"))
	}
	b.WriteString("</svg>")
	return template.HTML(b.String()) //nolint:gosec // its texts are escaped
}

// Path returns the run as a path of SVG. The style sheet gives it its thickness, and cuts it into bars.
func (r Run) Path() string {
	if r.Level == Degraded {
		return fmt.Sprintf("M%d 3H%dM%[1]d 12H%[2]dM%[1]d 21H%[2]d", r.From, r.To)
	}
	middle := [levels]int{Down: 12, Up: 16, Idle: 20, NoData: 23}
	return fmt.Sprintf("M%d %dH%d", r.From, middle[r.Level], r.To)
}

// Path returns the mark as a path of SVG: a cross if a deploy has failed, and else a triangle. The style sheet
// fills only that of a completed one.
func (m Mark) Path() string {
	if m.Result == Failed {
		return fmt.Sprintf("M%d 26m-.075 0l.9 6m0-6l-.9 6", m.Bar)
	}
	return fmt.Sprintf("M%d.375 26l.5 6h-1z", m.Bar)
}
