// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"cmp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// syntaxKind is a kind of mistake in the syntax of YAML.
type syntaxKind int

// The kinds.
const (
	otherSyntax     syntaxKind = iota
	badCharacter               // it cannot begin a value
	badTab                     // in the indentation
	misaligned                 // the next key or item was expected
	extraColon                 // a colon follows a value
	missingColon               // a key has none
	unclosedQuote              // a quoted value has no end
	unclosedBracket            // a list or mapping in brackets has no end
	badEscape                  // in double quotes
	unknownAnchor              // an alias has no anchor
)

var syntaxTexts = map[string]syntaxKind{
	"found character that cannot start any token": badCharacter,
	"found a tab character":                       badTab,
	"did not find expected key":                   misaligned,
	"did not find expected '-' indicator":         misaligned,
	"did not find expected <document start>":      misaligned,
	"block sequence entries are not allowed":      misaligned,
	"mapping values are not allowed":              extraColon,
	"could not find expected ':'":                 missingColon,
	"found unexpected end of stream":              unclosedQuote,
	"did not find expected ',' or":                unclosedBracket,
	"found unknown escape character":              badEscape,
	"unknown anchor":                              unknownAnchor,
}

// parserError is an error of the parser. Lines and columns begin at 1.
type parserError struct {
	Kind         syntaxKind
	Line, Column int    // where the parser gave up
	Began        int    // the line on which the block or value began that it was reading
	Text         string // the parser's words
}

// parserErrorOf reads an error of the parser. It finds none without a line, such as a byte that is no text.
func parserErrorOf(err *yaml.LoadError) (e parserError, found bool) {
	e = parserError{Line: err.Mark.Line, Column: max(err.Mark.Column, 1), Began: cmp.Or(err.ContextMark.Line, err.Mark.Line), Text: err.Message}
	for text, kind := range syntaxTexts {
		if strings.HasPrefix(e.Text, text) {
			e.Kind = kind
		}
	}
	return e, e.Line > 0
}
