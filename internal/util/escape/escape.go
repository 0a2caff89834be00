// SPDX-License-Identifier: BSD-2-Clause

// Package escape makes text from users and containers safe to print on a terminal.
package escape

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Text returns text with its control characters written as in Go, such as \x1b. It keeps line ends and tabs.
func Text(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return (r < ' ' || r > '~') && r != '\n' && r != '\t' }) {
		return text
	}
	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, text[0])
		case r == '\n', r == '\t', strings.HasPrefix(text, "\r\n"):
			b.WriteRune(r)
		case unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp):
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		default:
			b.WriteRune(r)
		}
		text = text[size:]
	}
	return b.String()
}

var spaces = strings.NewReplacer("\r\n", " ", "\n", " ", "\r", " ", "\t", " ")

// Line is like Text, but turns line ends and tabs into spaces, so that the result fits into a cell of a table.
func Line(text string) string { return Text(spaces.Replace(text)) }

// Lines returns the Line of each text.
func Lines(texts []string) []string {
	if len(texts) == 0 {
		return texts
	}
	lines := make([]string, len(texts))
	for i, text := range texts {
		lines[i] = Line(text)
	}
	return lines
}
