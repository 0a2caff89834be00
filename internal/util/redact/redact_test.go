// SPDX-License-Identifier: BSD-2-Clause

package redact

import (
	"strings"
	"testing"
)

func TestValues(t *testing.T) {
	for _, c := range []struct{ value, text, want string }{
		{"hunter", "pw hunter, hunter.", "pw *, *."},
		{"8080", "port 8080", "port 8080"},
		{"0123456789abcdefghij", "cut: 0123456", "cut: *"},
		{"0123456789abcdefghij", "56789abcdefghij was cut", "* was cut"},
		{"first line\nsecond line", "second line", "*"},
		{"tab\there", "x tab here y", "x * y"},
		{"pässwört", "ä pässwört", "ä *"},
	} {
		var v Values
		v.Add(c.value)
		if got := Hide(c.text, v.Find(c.text), "*"); got != c.want {
			t.Errorf("%q in %q: got %q, want %q", c.value, c.text, got, c.want)
		}
	}
}

// connectionStrings have a password, as it is written and as a program reads it. Each is too short to be found as a piece.
var connectionStrings = []struct{ text, written, read string }{
	{"postgres://app:s3cret%21@db/shop", "s3cret%21", "s3cret!"},
	{"postgres://app:s3c%ret@db/shop", "s3c%ret", "s3c%ret"},
	{"postgres://app:s3c@ret@db/shop", "s3c@ret", "s3c@ret"},
	{"amqp://app:s3c/ret@mq", "s3c/ret", "s3c/ret"},
	{"redis://:s3cret@a,redis://:other@b", "s3cret", "s3cret"},
	{"postgres%3A%2F%2Fapp%3As3cret%21%40db", "s3cret%21", "s3cret!"},
	{"jdbc:postgresql://db/shop?user=app&password=s3c+ret%21&ssl=true", "s3c+ret%21", "s3c ret!"},
	{"jdbc:mysql://app:s3cret@db:3306/shop", "s3cret", "s3cret"},
	{"jdbc:sqlserver://db;user=app;password=s3c ret;encrypt=true", "s3c ret", "s3c ret"},
	{"jdbc:sqlserver://db;password={s3c;ret};encrypt=true", "s3c;ret", "s3c;ret"},
	{"jdbc:oracle:thin:app/s3cret@db:1521:shop", "s3cret", "s3cret"},
	{"Server=db;Uid=app;Pwd=s3cret;", "s3cret", "s3cret"},
	{"host=db password=s3c&ret user=app", "s3c&ret", "s3c&ret"},
	{`host=db password = 's3c r\'et' user=app`, `s3c r\'et`, "s3c r'et"},
	{"app:s3c:r@et@tcp(db:3306)/shop?tls=true", "s3c:r@et", "s3c:r@et"},
	{"app:s3cret@unix(/run/mysql.sock)/shop", "s3cret", "s3cret"},
	{"app:s3cret@/shop", "s3cret", "s3cret"},
}

func TestPasswordOfAValueIsFoundAlone(t *testing.T) {
	for _, c := range connectionStrings {
		var v Values
		v.Add(c.text)
		for _, password := range []string{c.written, c.read} {
			text := "login with <" + password + "> refused"
			if got := Hide(text, v.Find(text), "*"); got != "login with <*> refused" {
				t.Errorf("%s: got %q", c.text, got)
			}
		}
	}
}

func TestPasswordOfAnUnknownStringIsFound(t *testing.T) {
	for _, c := range connectionStrings {
		text := "cannot open " + c.text
		if got := Hide(text, Passwords(text), "*"); strings.Contains(got, "s3c") || strings.Contains(got, "ret") || !strings.HasPrefix(got, "cannot open ") {
			t.Errorf("%s: got %q", c.text, got)
		}
	}
}

func TestOrdinaryTextHasNoPassword(t *testing.T) {
	for _, text := range []string{
		"GET http://db:8080/health: 503", `password authentication failed for user "app"`, "PWD=/app", "ssh://root@node1:22/",
		"pull registry:5000/app@sha256:0123", "dial tcp 10.0.0.2:5432: connection refused", "mailto:root@example.com",
	} {
		if spans := Passwords(text); len(spans) > 0 {
			t.Errorf("got %q", Hide(text, spans, "*"))
		}
	}
}

func FuzzHide(f *testing.F) {
	for _, c := range connectionStrings {
		f.Add(c.text, "refused: "+c.read, -1, 1000)
	}
	f.Fuzz(func(t *testing.T, value, text string, start, end int) {
		var v Values
		v.Add(value)
		text += value
		got := Hide(text, append(append(v.Find(text), Passwords(text)...), Span{start, end}), "\n")
		for line := range strings.Lines(value) {
			if line = strings.TrimSpace(line); len(line) >= ShortestValue && strings.Contains(got, line) {
				t.Errorf("%q is left in %q", line, got)
			}
		}
	})
}
