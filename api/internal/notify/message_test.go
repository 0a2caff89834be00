// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"encoding/json"
	"fmt"
	"mime"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"satld/api/satl"
)

// alarm returns a finished message about so many services, with a text wherever users can have one.
func alarm(services int, text string, logs bool) satl.Notification {
	m := satl.Notification{ID: "k.1", Key: "node-" + text, Event: satl.EventAlarm, At: epoch, Sender: text}
	for i := range services {
		m.Findings = append(m.Findings, satl.Finding{
			Subject: satl.Subject{Type: satl.SubjectService, Name: fmt.Sprint("s", i)}, Kind: satl.FindingDown, State: satl.FindingNew,
			Title: text, Cause: text, Advice: text, Evidence: []string{"probed " + text}, Console: []string{"logged " + text},
		})
	}
	finish(&m, logs)
	return m
}

func checkFormats(t *testing.T, m satl.Notification) {
	t.Helper()
	_, body, err := encode(m, satl.WebhookSlack)
	var slack struct{ Text string }
	if err != nil || json.Unmarshal(body, &slack) != nil {
		t.Fatalf("%s: %v", body, err)
	}
	inner := strings.TrimSuffix(strings.TrimPrefix(slack.Text, "```\n"), "\n```")
	if len(slack.Text) > maxSlack || len(inner) != len(slack.Text)-8 || strings.ContainsAny(inner, "<>`") {
		t.Errorf("Slack gets %d bytes: %s", len(slack.Text), slack.Text)
	}
	header, body, err := encode(m, satl.WebhookNtfy)
	if err != nil || len(body) >= maxNtfy || !utf8.Valid(body) {
		t.Errorf("ntfy gets %d bytes: %q, %v", len(body), body, err)
	}
	title, err := new(mime.WordDecoder).DecodeHeader(header.Get("X-Title"))
	if err != nil || !strings.HasPrefix(title, "ALARM: ") || strings.ContainsAny(title, "\r\n") || len(header) != 4 {
		t.Errorf("ntfy gets the title %q in %v: %v", title, header, err)
	}
	for _, text := range []string{inner, string(body), title} {
		if text = strings.ReplaceAll(text, "@\u200b", ""); strings.ContainsAny(text, "@\r\x1b") || strings.Contains(text, "://") {
			t.Errorf("a mention, link or control character is left in %q", text)
		}
	}
}

func FuzzTextStaysText(f *testing.F) {
	for _, text := range []string{
		"db", "<!channel> <@U1> @everyone <https://example.com|x> [x](https://example.com)", "```\n# heading", "x\r\nX-Email: a@example.com", "\xff\x1b[2J",
		strings.Repeat("&", 5000), strings.Repeat("é", 5000), strings.Repeat("@", 5000), strings.Repeat("😀", 5000), "",
	} {
		f.Add(text, uint8(0))
		f.Add(text, uint8(200))
	}
	f.Fuzz(func(t *testing.T, text string, more uint8) { checkFormats(t, alarm(1+int(more), text, true)) })
}

func TestLogsOnlyOnRequest(t *testing.T) {
	for _, as := range []satl.WebhookType{satl.WebhookJSON, satl.WebhookSlack, satl.WebhookNtfy} {
		for _, logs := range []bool{false, true} {
			_, body, err := encode(alarm(1, "x", logs), as)
			if err != nil || strings.Contains(string(body), "logged x") != logs || strings.Contains(string(body), "probed x") != logs {
				t.Errorf("%s with logs %v: %s, %v", as, logs, body, err)
			}
		}
	}
}

func TestLargeMessagesSayWhatIsLeftOut(t *testing.T) {
	m := alarm(1000, strings.Repeat("x", 100), true)
	_, body, err := encode(m, satl.WebhookSlack)
	if err != nil || len(m.Findings) != maxFindings || m.Omitted != 950 || !strings.HasSuffix(m.Title, ", and 999 more") || !strings.Contains(string(body), "... and more") {
		t.Errorf("%q has %d findings, without %d: %s, %v", m.Title, len(m.Findings), m.Omitted, body, err)
	}
}

func TestLongLogsLoseTheirOldestLines(t *testing.T) {
	for _, services := range []int{1, 3} {
		m := alarm(services, "check the password", true)
		long := slices.Repeat([]string{strings.Repeat("x", 500)}, maxQuotes-2)
		for i := range m.Findings {
			m.Findings[i].Evidence = long
			m.Findings[i].Console = slices.Concat([]string{"oldest"}, long, []string{"FATAL " + long[0][:400]})
		}
		checkFormats(t, m)
		for _, as := range []satl.WebhookType{satl.WebhookSlack, satl.WebhookNtfy} {
			_, body, err := encode(m, as)
			for part, want := range map[string]int{"oldest": 0, "FATAL": services, "try: check the password": 1, "... and more": 1} {
				if got := strings.Count(string(body), part); err != nil || got != want {
					t.Errorf("%s gets %q %d times, want %d: %s, %v", as, part, got, want, body, err)
				}
			}
		}
		if len(m.Findings[0].Console) != maxQuotes {
			t.Error("the stored message has lost lines")
		}
	}
}
