// SPDX-License-Identifier: BSD-2-Clause

package textfile

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"
)

var samples = []struct{ name, data, want, problem string }{
	{"empty", "", "", ""},
	{"mark and CRLF", "\xef\xbb\xbfaö\r\nb\r\n", "aö\nb\n", ""},
	{"CR", "a\rb\r", "a\nb\n", ""},
	{"CR in a line", "a\rb\n", "a\rb\n", ""},
	{"a replacement character in UTF-8", "\ufffd", "\ufffd", ""},
	{"Windows-1252 after UTF-8", "ö\n\xf6\x80\n", "", "line 2 is not UTF-8"},
	{"Windows-1252 after a mark", "\xef\xbb\xbfa\rb\r\xf6", "", "line 3 is not UTF-8"},
	{"UTF-16LE", "\xff\xfea\x00\xf6\x00\r\x00\n\x00", "aö\n", ""},
	{"UTF-16BE", "\xfe\xff\xd8\x3d\xde\x00\x00\n", "😀\n", ""},
	{"UTF-16 without a mark", "a\x00b\x00", "", "line 1 has a NUL byte"},
	{"half a character", "\xff\xfea\x00\n\x00b", "", "line 2 is damaged UTF-16"},
	{"half a surrogate pair", "\xfe\xff\xd8\x3d", "", "line 1 is damaged UTF-16"},
	{"UTF-32LE", "\xff\xfe\x00\x00a\x00\x00\x00", "", "UTF-32"},
	{"UTF-32BE", "\x00\x00\xfe\xff\x00\x00\x00a", "", "UTF-32"},
}

func TestDecode(t *testing.T) {
	for _, c := range samples {
		got, err := Decode([]byte(c.data))
		problem := ""
		if err != nil {
			problem = err.Error()
		}
		if string(got) != c.want || (problem == "") != (c.problem == "") || !strings.Contains(problem, c.problem) {
			t.Errorf("%s: %q, %q; want %q, %q", c.name, got, problem, c.want, c.problem)
		}
	}
}

func TestUnwrapKeepsOtherBytes(t *testing.T) {
	if got, err := Unwrap([]byte("\ufeffa\xf6\r\n")); string(got) != "a\xf6\r\n" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

func TestFirstLine(t *testing.T) {
	for want, in := range map[string]io.Reader{
		" typed ": io.MultiReader(strings.NewReader(" typed \r\n"), iotest.ErrReader(errors.New("read past the line"))),
		"no end":  strings.NewReader("no end"),
		"上a":      strings.NewReader("\xff\xfe\n\x4ea\x00\n\x00b\x00"),
	} {
		head, readErr := ReadHead(in)
		if got, err := FirstLine(head); got != want || readErr != nil || err != nil {
			t.Errorf("%q, %v, %v; want %q", got, readErr, err, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, c := range samples {
		f.Add([]byte(c.data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if text, err := Decode(data); err == nil && !utf8.Valid(text) {
			t.Errorf("%q is not UTF-8", text)
		}
	})
}
