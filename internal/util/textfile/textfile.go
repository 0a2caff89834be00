// SPDX-License-Identifier: BSD-2-Clause

// Package textfile decodes files that people write: UTF-8, or UTF-16 with a byte order mark.
// Its errors name a line but do not quote it, because it may be a secret.
// Rules: docs/reference/configuration.md, "Text files".
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrEncoding ends each error about the encoding of a text.
var ErrEncoding = errors.New("save the file as UTF-8")

// Decode returns text as UTF-8 without a byte order mark, with \n as the line end.
func Decode(data []byte) ([]byte, error) {
	text, err := Unwrap(data)
	if err != nil {
		return nil, err
	}
	text = UnixLines(text)
	if n := findLine(text, func(line []byte) bool { return !utf8.Valid(line) }); n > 0 {
		return nil, fmt.Errorf("line %d is not UTF-8: %w", n, ErrEncoding)
	}
	return text, nil
}

// Unwrap removes a byte order mark and converts UTF-16 to UTF-8. It keeps all other bytes, for formats that
// embed files, such as Dockerfiles with here-documents.
func Unwrap(data []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if err != nil {
		return nil, err
	}
	// UTF-32, and UTF-16 without a mark, can be valid UTF-8.
	if n := findLine(text, hasNUL); n > 0 {
		return nil, fmt.Errorf("line %d has a NUL byte, as in UTF-16 or UTF-32: %w", n, ErrEncoding)
	}
	// The decoder replaces what it cannot convert, and reports no error.
	if n := findLine(text, hasReplacement); n > 0 && hasUTF16Mark(data) {
		return nil, fmt.Errorf("line %d is damaged UTF-16: %w", n, ErrEncoding)
	}
	return text, nil
}

// UnixLines turns the line ends of a text into \n. A single \r is a line end only in a text without \n.
func UnixLines(text []byte) []byte {
	end := "\r\n"
	if !bytes.ContainsRune(text, '\n') {
		end = "\r"
	}
	return bytes.ReplaceAll(text, []byte(end), []byte("\n"))
}

// findLine returns the number of the first line that matches, or 0.
func findLine(text []byte, matches func(line []byte) bool) int {
	n := 0
	for line := range bytes.Lines(text) {
		n++
		if matches(line) {
			return n
		}
	}
	return 0
}

func hasNUL(line []byte) bool { return bytes.ContainsRune(line, 0) }

func hasReplacement(line []byte) bool { return bytes.Contains(line, []byte("\ufffd")) }

func hasUTF16Mark(data []byte) bool {
	return bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff"))
}

// ReadHead returns enough of r for FirstLine. It does not wait for the end of typed input.
func ReadHead(r io.Reader) ([]byte, error) {
	in := bufio.NewReader(r)
	head, err := in.ReadBytes('\n')
	if errors.Is(err, io.EOF) {
		return head, nil
	}
	if err != nil {
		return nil, err
	}
	if !hasUTF16Mark(head) && !hasNUL(head) {
		return head, nil
	}
	rest, err := io.ReadAll(in) // the byte \n may be a part of a wide character
	return append(head, rest...), err
}

// FirstLine returns the decoded first line of a text, without its end.
func FirstLine(data []byte) (string, error) {
	text, err := Decode(data)
	line, _, _ := bytes.Cut(text, []byte("\n"))
	return string(bytes.TrimRight(line, "\r")), err
}
