// SPDX-License-Identifier: BSD-2-Clause

package output

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
	"github.com/docker/cli/cli/command/formatter/tabwriter"

	"satld/internal/host/display"
	"satld/internal/util/escape"
)

// Gap is the space between the columns of a table that is laid out for a terminal.
const Gap = "  "

// Column has a heading, and a cell for each row.
type Column []string

// Width returns that of the widest cell.
func (c Column) Width() (width int) {
	for _, cell := range c {
		width = max(width, ansi.StringWidth(cell))
	}
	return width
}

// Pad adds spaces to a text until it has a width.
func Pad(text string, width int) string {
	return text + strings.Repeat(" ", max(width-ansi.StringWidth(text), 0))
}

// Cells returns the cells of a row, each with its Gap. It skips columns that are nil.
func Cells(columns []Column, row int) (line string) {
	for _, c := range columns {
		if c != nil {
			line += Pad(c[row], c.Width()) + Gap
		}
	}
	return line
}

// Table has rows, of which the first has the headings. It can only be narrowed if all have the same length.
type Table [][]string

// NewTable returns a table that has only its headings.
func NewTable(headings ...string) Table { return Table{headings} }

// Add adds a row, which may come from users.
func (t *Table) Add(cells ...string) { *t = append(*t, cells) }

// Print prints the Text for the width of a terminal, or the whole table elsewhere.
func (t Table) Print(out io.Writer, steps ...Narrowing) error {
	_, err := io.WriteString(out, t.Text(display.Of(out).Width(), steps...))
	return err
}

// Without returns the table without a column.
func (t Table) Without(heading string) Table {
	i := slices.Index(t[0], heading)
	if i < 0 {
		return t
	}
	var rest Table
	for _, cells := range t {
		rest.Add(slices.Concat(cells[:i], cells[i+1:])...)
	}
	return rest
}

// Text returns the table after as many of the steps as it needs to fit a width. A width of 0 is no limit.
func (t Table) Text(width int, steps ...Narrowing) string { return t.text(0, width, steps) }

// DockerText is like Text, but a table that fits has the wider columns of docker's commands.
func (t Table) DockerText(width int, steps ...Narrowing) string { return t.text(10, width, steps) }

func (t Table) text(leastColumn, width int, steps []Narrowing) string {
	var whole strings.Builder
	w := tabwriter.NewWriter(&whole, leastColumn, 0, 3, ' ', 0)
	escaped := make(Table, len(t))
	for i, cells := range t {
		PrintCells(w, cells...)
		escaped[i] = escape.Lines(cells)
	}
	_ = w.Flush() // a Builder does not fail
	isRagged := slices.ContainsFunc(t, func(cells []string) bool { return len(cells) != len(t[0]) })
	if isRagged || fits(whole.String(), width) {
		return whole.String()
	}
	return narrow(escaped, width, steps)
}

func fits(text string, width int) bool {
	return width == 0 || Column(strings.Split(text, "\n")).Width() <= width
}

// layout is a table on its way to fit a width.
type layout struct {
	columns []*layoutColumn
	notes   [][]note // the lines below each row
}

type layoutColumn struct {
	Column
	least   int                                 // the width to which it may shrink, or 0
	shorten func(cell string, width int) string // nil wraps the cells
}

type note struct{ label, text string }

func narrow(t Table, width int, steps []Narrowing) string {
	l := &layout{notes: make([][]note, len(t))}
	for i := range t[0] {
		c := &layoutColumn{}
		for _, cells := range t {
			c.Column = append(c.Column, cells[i])
		}
		l.columns = append(l.columns, c)
	}
	for _, step := range steps {
		if l.leastWidth() > width {
			step(l)
		}
	}
	return strings.Join(l.lines(width), "\n") + "\n"
}

func (c *layoutColumn) leastWidth() int { return min(c.Width(), cmp.Or(c.least, c.Width())) }

func (l *layout) leastWidth() (width int) {
	for _, c := range l.columns {
		width += c.leastWidth() + len(Gap)
	}
	return width - len(Gap)
}

func (l *layout) lines(width int) (lines []string) {
	spare := max(width-l.leastWidth(), 0)
	var columns []Column
	for _, c := range l.columns {
		if c.shorten != nil {
			more := min(spare, c.Width()-c.leastWidth())
			room := c.leastWidth() + more
			for i, cell := range c.Column {
				c.Column[i] = c.shorten(cell, room)
			}
			spare -= more
		}
		columns = append(columns, c.Column)
	}
	last := l.columns[len(l.columns)-1]
	for row, notes := range l.notes {
		start := Cells(columns[:len(columns)-1], row)
		if last.least > 0 && last.shorten == nil {
			lines = append(lines, display.Wrap(start, last.Column[row], width, 0)...)
		} else {
			lines = append(lines, start+last.Column[row])
		}
		for _, n := range notes {
			lines = append(lines, display.Wrap(Gap+n.label+": ", n.text, width, 0)...)
		}
	}
	for i, line := range lines {
		lines[i] = strings.TrimRight(line, " ")
	}
	return lines
}
