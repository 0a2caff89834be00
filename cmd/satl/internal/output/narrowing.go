// SPDX-License-Identifier: BSD-2-Clause

package output

import (
	"path"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

const (
	leastCut  = 12 // the width to which a cell is cut at most
	leastWrap = 24 // narrower text is hard to read
)

// Narrowing is a step that makes a table narrower. It does nothing to a table without its column.
type Narrowing func(*layout)

func ofColumn(heading string, do func(*layout, *layoutColumn)) Narrowing {
	return func(l *layout) {
		if i := slices.IndexFunc(l.columns, func(c *layoutColumn) bool { return c.Column[0] == heading }); i >= 0 {
			do(l, l.columns[i])
		}
	}
}

// Drop leaves out a column.
func Drop(heading string) Narrowing { return ofColumn(heading, (*layout).drop) }

func (l *layout) drop(c *layoutColumn) {
	l.columns = slices.DeleteFunc(l.columns, func(other *layoutColumn) bool { return other == c })
}

// Rewrite replaces the cells of a column by a shorter form.
func Rewrite(heading string, shorter func(cell string) string) Narrowing {
	return ofColumn(heading, func(_ *layout, c *layoutColumn) {
		for i, cell := range c.Column[1:] {
			c.Column[i+1] = shorter(cell)
		}
	})
}

// CutImage cuts the images in a column to the room that the other columns leave.
func CutImage(heading string) Narrowing {
	return ofColumn(heading, func(_ *layout, c *layoutColumn) { c.least, c.shorten = leastCut, ShortenImage })
}

// ShortenImage cuts the name of an image to a width. It gives up the registry and the path first.
func ShortenImage(name string, width int) string {
	if ansi.StringWidth(name) <= width {
		return name
	}
	return ansi.Truncate(path.Base(name), width, "...")
}

// WrapLast wraps the last column between its words.
func WrapLast() Narrowing {
	return func(l *layout) {
		c := l.columns[len(l.columns)-1]
		c.least, c.shorten = max(leastWrap, Column(strings.Fields(strings.Join(c.Column, " "))).Width()), nil
	}
}

// Below moves each cell of a column to a line below its row.
func Below(heading string) Narrowing {
	return ofColumn(heading, func(l *layout, c *layoutColumn) {
		for row, cell := range c.Column {
			if row > 0 && cell != "" && cell != "-" {
				l.addNote(c, row)
			}
		}
		l.drop(c)
	})
}

// ReasonsBelow is like Below for cells such as "no: it is unhealthy". The column keeps what precedes the colon.
func ReasonsBelow(heading string) Narrowing {
	return ofColumn(heading, func(l *layout, c *layoutColumn) {
		for row, cell := range c.Column {
			if brief, _, hasReason := strings.Cut(cell, ": "); hasReason {
				l.addNote(c, row)
				c.Column[row] = brief
			}
		}
	})
}

// addNote repeats a cell below its row, unless a longer form of it is there.
func (l *layout) addNote(c *layoutColumn, row int) {
	label := strings.ToLower(c.Column[0])
	if !slices.ContainsFunc(l.notes[row], func(n note) bool { return n.label == label }) {
		l.notes[row] = append(l.notes[row], note{label, c.Column[row]})
	}
}
