// SPDX-License-Identifier: BSD-2-Clause

// Package redact finds known values and the passwords of connection strings in a text, and hides them.
package redact

import (
	"cmp"
	"slices"
	"strings"

	"satld/internal/util/escape"
)

const (
	// ShortestValue is the length from which values are found. Shorter ones, such as "true" and "8080", are
	// common in any text.
	ShortestValue = 6
	// pieceLength is the length from which parts of a value are found too, because quotes are cut off and
	// split into lines.
	pieceLength = 12
)

// Span is a part of a text, as offsets in bytes. End is the first byte after it.
type Span struct{ Start, End int }

// Values is a set of values to find. The zero value is empty.
type Values struct {
	pieces map[string]bool // found anywhere
	starts map[string]bool // found at the end of a text
}

// Add adds a value, and the passwords in it.
func (v *Values) Add(value string) {
	v.addLines(value)
	v.AddPasswords(value)
}

// AddPasswords adds only the passwords in a text, as they are written and as a program reads them.
func (v *Values) AddPasswords(text string) {
	for _, form := range readings(text) {
		for _, s := range Passwords(form) {
			for _, password := range readings(form[s.Start:s.End]) {
				v.addLines(password)
			}
		}
	}
}

// addLines adds each line of a value, also in the form in which diagnoses quote it.
func (v *Values) addLines(value string) {
	if v.pieces == nil {
		v.pieces, v.starts = map[string]bool{}, map[string]bool{}
	}
	for line := range strings.Lines(value + "\n" + escape.Line(value)) {
		line = strings.TrimSpace(line)
		n := min(len(line), pieceLength)
		for i := 0; n >= ShortestValue && i+n <= len(line); i++ {
			v.pieces[line[i:i+n]] = true
		}
		for i := ShortestValue; i < n; i++ {
			v.starts[line[:i]] = true
		}
	}
}

// Find returns the parts of a text that are values or pieces of them, in order.
func (v *Values) Find(text string) (spans []Span) {
	for i := range len(text) {
		for end := i + ShortestValue; end <= min(i+pieceLength, len(text)); end++ {
			if piece := text[i:end]; v.pieces[piece] || end == len(text) && v.starts[piece] {
				spans = extend(spans, Span{i, end})
			}
		}
	}
	return spans
}

// extend appends a span that starts no earlier than the others, or merges it into the last one.
func extend(spans []Span, s Span) []Span {
	last := len(spans) - 1
	if last < 0 || s.Start > spans[last].End {
		return append(spans, s)
	}
	spans[last].End = max(spans[last].End, s.End)
	return spans
}

// Hide replaces parts of a text by a marker. The spans may overlap, be in any order, and reach beyond the text.
func Hide(text string, spans []Span, marker string) string {
	var merged []Span
	for _, s := range slices.SortedFunc(slices.Values(spans), func(a, b Span) int { return cmp.Compare(a.Start, b.Start) }) {
		if s = (Span{max(s.Start, 0), min(s.End, len(text))}); s.Start < s.End {
			merged = extend(merged, s)
		}
	}
	var out strings.Builder
	shownFrom := 0
	for _, s := range merged {
		out.WriteString(text[shownFrom:s.Start])
		out.WriteString(marker)
		shownFrom = s.End
	}
	return out.String() + text[shownFrom:]
}
