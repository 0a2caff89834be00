// SPDX-License-Identifier: BSD-2-Clause

package escape

import "testing"

func TestEscape(t *testing.T) {
	for _, c := range []struct{ in, text, line string }{
		{`büro 日本 "a\b" %s`, `büro 日本 "a\b" %s`, `büro 日本 "a\b" %s`},
		{"\x1b[2J\x1b]0;title\a", `\x1b[2J\x1b]0;title\a`, `\x1b[2J\x1b]0;title\a`},
		{"a\nb\tc\r\nd\re", "a\nb\tc\r\nd\\re", "a b c d e"},
		{"\u009b1m\x9b\x7f\x00", `\u009b1m\x9b\x7f\x00`, `\u009b1m\x9b\x7f\x00`},
		{"a\u202eb\u2028", `a\u202eb\u2028`, `a\u202eb\u2028`},
	} {
		if text, line := Text(c.in), Line(c.in); text != c.text || line != c.line {
			t.Errorf("%q: Text %q, Line %q, want %q, %q", c.in, text, line, c.text, c.line)
		}
		if again := Line(c.line); again != c.line { // satld and satl both escape
			t.Errorf("%q escaped twice: %q", c.in, again)
		}
	}
}
