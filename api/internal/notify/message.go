// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"satld/api/internal/incident"
	"satld/api/satl"
	"satld/internal/model/remedy"
)

// The limits of a message. It is stored until it is delivered.
const (
	maxFindings = 50
	maxQuoted   = 3  // findings with evidence and log lines
	maxQuotes   = 10 // lines of each

	maxAdvice = 1200 // bytes; enough for several remedies with their YAML

	// Discord's Slack-compatible webhooks take 2,000 characters, and ntfy makes an attachment of more than 4,096 bytes.
	maxSlack = 2000
	maxNtfy  = 4096
)

// finish gives a planned message its title, and cuts it down to what may be sent.
func finish(m *satl.Notification, logs bool) {
	type told struct {
		satl.Subject
		ended bool
	}
	down, disks := map[told]bool{}, map[satl.Subject]string{}
	for _, f := range m.Findings {
		if f.Kind == satl.FindingDisk && f.State != satl.FindingOpen {
			disks[f.Subject] = f.Cause
		}
		if f.Kind == satl.FindingDown {
			down[told{f.Subject, f.State == satl.FindingEnded}] = true
		}
	}
	m.Findings = slices.DeleteFunc(m.Findings, func(f satl.Finding) bool {
		repeatsDisk := f.Cause != "" && f.Cause == disks[f.Subject]
		return f.Kind == satl.FindingDegraded && (repeatsDisk || down[told{f.Subject, f.State == satl.FindingEnded}])
	})
	first, others := m.Findings[0], map[satl.Subject]bool{}
	for _, f := range m.Findings {
		if f.Subject != first.Subject && f.State == first.State {
			others[f.Subject] = true
		}
	}
	if m.Title = incident.Line(first.Title); len(others) > 0 {
		m.Title += fmt.Sprintf(", and %d more", len(others))
	}
	m.Omitted = max(len(m.Findings)-maxFindings, 0)
	m.Findings = m.Findings[:len(m.Findings)-m.Omitted]
	for i := range m.Findings {
		f := &m.Findings[i]
		if len(f.Advice) > maxAdvice || !slices.ContainsFunc(f.Steps, func(s remedy.Step) bool { return s.Edit != nil }) {
			f.Steps = nil
		}
		f.Title, f.Cause, f.Advice = incident.Line(f.Title), incident.Line(f.Cause), incident.LineUpTo(maxAdvice, f.Advice)
		if !logs || i >= maxQuoted {
			f.Evidence, f.Console = nil, nil
		}
		f.Evidence, f.Console = lines(f.Evidence[:min(len(f.Evidence), maxQuotes)]), lines(f.Console[max(len(f.Console)-maxQuotes, 0):])
	}
}

func lines(texts []string) (out []string) {
	for _, text := range texts {
		out = append(out, incident.Line(text))
	}
	return out
}

// A zero-width space keeps chats from finding mentions and links. Slack's three control characters
// have entities, and a backtick could end the code block.
var (
	inert      = strings.NewReplacer("@", "@\u200b", "://", ":\u200b//", "www.", "www\u200b.")
	slackInert = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "`", "'")
)

// encode returns the header and the body of the request that delivers a message.
func encode(m satl.Notification, as satl.WebhookType) (http.Header, []byte, error) {
	header, heading := http.Header{"Content-Type": {"application/json"}}, strings.ToUpper(string(m.Event))+": "+m.Title
	switch as {
	case satl.WebhookSlack:
		// Mattermost and Discord ignore the switches for formatting, but all of them leave a code block alone.
		quote := func(s string) string { return slackInert.Replace(inert.Replace(s)) }
		head := "```\n" + quote(fmt.Sprintf("%.150s", heading)) + "\n"
		body, err := json.Marshal(struct {
			Text        string `json:"text"`
			Parse       string `json:"parse"`
			UnfurlLinks bool   `json:"unfurl_links"`
			UnfurlMedia bool   `json:"unfurl_media"`
		}{Text: head + text(m, quote, maxSlack-len(head)-len("\n```")) + "\n```", Parse: "none"})
		return header, body, err
	case satl.WebhookNtfy:
		priority, tag := "default", "white_check_mark"
		if slices.ContainsFunc(m.Findings, func(f satl.Finding) bool { return f.State == satl.FindingNew }) {
			priority, tag = "high", "rotating_light"
		} else if m.Event == satl.EventUpdate {
			tag = "warning"
		}
		return http.Header{
			"Content-Type": {"text/plain; charset=utf-8"}, "X-Priority": {priority}, "X-Tags": {tag},
			"X-Title": {"=?UTF-8?B?" + base64.StdEncoding.EncodeToString([]byte(inert.Replace(heading))) + "?="}, // RFC 2047
		}, []byte(text(m, inert.Replace, maxNtfy-1)), nil
	}
	body, err := json.Marshal(m)
	return header, body, err
}

// text returns a message for people, without its title, in at most limit bytes. Each line passes through quote.
func text(m satl.Notification, quote func(string) string, limit int) string {
	const more = "... and more: see satl status\n"
	foot := quote(fmt.Sprintf("%.100s, from %.64s at %s", incident.Line(m.Key), incident.Line(m.Sender), m.At.Format("2006-01-02 15:04:05 MST")))
	room := limit - len(more) - len(foot)
	m.Findings = slices.Clone(m.Findings)
	body, whole := fit(textLines(m), quote, room)
	if whole && m.Omitted == 0 {
		return body + foot
	}
	for !whole && dropQuote(m.Findings) {
		body, whole = fit(textLines(m), quote, room)
	}
	return body + more + foot
}

// fit returns the first lines that fit in room bytes, and whether those are all.
func fit(all []string, quote func(string) string, room int) (_ string, whole bool) {
	var out strings.Builder
	for _, l := range all {
		if l = quote(l) + "\n"; out.Len()+len(l) > room {
			return out.String(), false
		}
		out.WriteString(l)
	}
	return out.String(), true
}

// dropQuote removes the least useful line of logs or evidence, if there is one. A finding's last log line
// usually has the error, so it outlasts the evidence, and that of the first finding always stays.
func dropQuote(findings []satl.Finding) bool {
	for i := range slices.Backward(findings) {
		if f := &findings[i]; len(f.Console) > 1 {
			f.Console = f.Console[1:]
			return true
		}
	}
	for i := range slices.Backward(findings) {
		if f := &findings[i]; len(f.Evidence) > 0 {
			f.Evidence = f.Evidence[:len(f.Evidence)-1]
			return true
		}
	}
	for i := len(findings) - 1; i > 0; i-- {
		if f := &findings[i]; len(f.Console) > 0 {
			f.Console = nil
			return true
		}
	}
	return false
}

// textLines returns all that a message says about its findings. Causes and advice are not repeated.
func textLines(m satl.Notification) (all []string) {
	said := map[string]bool{"": true}
	for i, f := range m.Findings {
		head := f.Title
		if f.State == satl.FindingOpen {
			head = "still open: " + head
		}
		if f.State != satl.FindingEnded && f.Kind != satl.FindingRollout && f.Kind != satl.FindingBudget {
			head += ", for " + max(m.At.Sub(f.Since), 0).Round(time.Second).String()
		}
		if cause := f.Name + f.Cause; f.Cause != "" && !said[cause] {
			head, said[cause] = head+": "+f.Cause, true
		}
		all = append(all, head)
		if i >= maxQuoted || said[f.Advice] && f.Evidence == nil && f.Console == nil {
			continue
		}
		for _, e := range f.Evidence {
			all = append(all, "  seen: "+e)
		}
		for _, l := range f.Console {
			all = append(all, "  log: "+l)
		}
		if !said[f.Advice] {
			all, said[f.Advice] = append(all, "  try: "+strings.Join(f.Try().Lines(), "\n       ")), true
		}
	}
	return all
}
