// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
)

func TestCondition(t *testing.T) {
	response := func(header, body string) string {
		return fmt.Sprintf("HTTP/1.1 200 OK\r\n%sContent-Length: %d\r\n\r\n%s", header, len(body), body)
	}
	zipped := func(body string) string {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		_, err := io.WriteString(w, body)
		must(t, err)
		must(t, w.Close())
		return response("Content-Encoding: gzip\r\n", b.String())
	}
	const endless = "HTTP/1.1 200 OK\r\n\r\n"
	text, pattern := Condition{Text: "ready"}, Condition{Pattern: regexp.MustCompile(`^ok$`)}
	filler := strings.Repeat("x", MaxMatch-len(text.Text))
	for _, c := range []struct {
		condition                 Condition
		response, outcome, output string
	}{
		{text, response("", filler+"ready and more"), "200", ""},
		{text, response("", filler+" ready"), WrongBody, `lacks the text "ready" in its first 65536 bytes, the limit`},
		{text, response("", filler+"never"), WrongBody, "in all its 65536 bytes"},
		{text, response("", ""), WrongBody, "in all its 0 bytes"},
		{text, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nrea\r\n2\r\ndy\r\n", "200", ""},
		{text, endless + "wait", "timed_out", `4 bytes of the body are not enough to tell that it contains "ready"`},
		{text, "HTTP/1.1 503 x\r\nContent-Length: 5\r\n\r\nready", "503", "ready"},
		{text, zipped("ready"), "200", ""},
		{text, zipped(strings.Repeat(filler, 20) + "ready"), WrongBody, "the limit"},
		{text, response("Content-Encoding: gzip\r\n", "ready, but not gzip"), WrongBody, "gzip: invalid header"},
		{text, response("Content-Encoding: br\r\n", "ready"), WrongBody, `Content-Encoding is "br"`},
		{pattern, response("", "ok"), "200", ""},
		{pattern, endless + "ok", "timed_out", "matches `^ok$`"},
		{pattern, response("", "not ok"), WrongBody, "HTTP 200 OK, but the body lacks a match of `^ok$` in all its 6 bytes: not ok"},
		{Condition{Text: "ready", Pattern: pattern.Pattern}, response("", "ok"), WrongBody, `lacks the text "ready" in all`},
	} {
		p := httpProbe(raw(t, says(c.response)))
		p.Body = c.condition
		expect(t, p, c.outcome, c.output)
		if c.outcome == WrongBody && p.Attempt(t.Context(), within(patience, Gated)).Outcome != WrongBody {
			t.Errorf("the gate ignores that %s", c.output)
		}
	}
}
