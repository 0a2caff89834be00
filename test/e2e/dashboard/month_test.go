// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/dashboard"
	"satld/test/e2e/internal/harness"
)

// month is a daemon with 30 days of history, and with as many incidents as it keeps. No real one can be that old in a test.
type month struct {
	status    satl.Status
	lines     []satl.Timeline
	incidents []satl.Incident
}

// newMonth returns 20 services with 100 incidents each, of two outages 9 minutes apart. A node has been down all the time.
func newMonth() *month {
	const day, outage, apart = 24 * time.Hour, 12 * time.Second, 9 * time.Minute
	now := time.Date(2030, 5, 31, 3, 0, 0, 0, time.UTC)
	begin := now.Add(-30 * day)
	m := &month{
		status:    satl.Status{At: now, Node: "n1", Nodes: []satl.NodeStatus{{ID: "1", Name: "n1", State: swarm.NodeStateReady}}},
		incidents: []satl.Incident{{ID: "0", Kind: satl.FindingDown, Title: "node n2 was down", Start: begin, Downtime: 30 * day}},
	}
	for i := range 20 {
		name := fmt.Sprintf("app%02d", i)
		m.status.Services = append(m.status.Services, satl.Diagnosis{ID: name, Name: name, State: satl.Healthy, Since: begin, Serving: 1, Desired: 1, Summary: "all tasks serve"})
		line, upSince := satl.Timeline{ID: name, Name: name}, begin
		for n := range 100 {
			first := now.Add(-time.Hour - time.Duration((99-n)*(i%4+1))*100*time.Minute)
			in := satl.Incident{
				ID: fmt.Sprint(name, n), Subject: satl.Subject{Name: name}, Kind: satl.FindingDown, Title: name + " crashed 2 times, and was down for 24s",
				Causes: []satl.Cause{{Text: "crashes with exit code 3"}}, Start: first, End: first.Add(apart + outage), Times: 2, Crashes: 2, Duration: 2 * outage, Downtime: 2 * outage,
			}
			for _, start := range []time.Time{first, first.Add(apart)} {
				end := start.Add(outage)
				in.Occurrences = append(in.Occurrences, satl.Occurrence{Start: start, End: end, Duration: outage})
				line.Periods = append(line.Periods, satl.Period{Start: upSince, End: start, Up: start.Sub(upSince)}, satl.Period{Start: start, End: end, Down: outage})
				upSince = end
			}
			m.incidents = append(m.incidents, in)
		}
		line.Periods = append(line.Periods, satl.Period{Start: upSince, End: now, Up: now.Sub(upSince)})
		for n, outcome := range []satl.Outcome{satl.OutcomeFailed, satl.OutcomeCompleted, satl.OutcomeSuperseded, satl.OutcomeCompleted, satl.OutcomeRollingOut} {
			line.Deploys = append(line.Deploys, satl.DeployMark{At: begin.Add(time.Duration(7*n+1) * day), Revision: uint64(n + 1), Outcome: outcome})
		}
		m.lines = append(m.lines, line)
	}
	return m
}

// answer is a dashboard.API. What it does not know is empty.
func (m *month) answer(_ context.Context, path string, _, out any) error {
	address, err := url.Parse(path)
	if err != nil {
		return err
	}
	name := address.Query().Get("service")
	other := func(service string) bool { return name != "" && service != name }
	var answer any
	switch address.Path {
	case "/satl/v1/status":
		status := m.status
		status.Services = slices.DeleteFunc(slices.Clone(status.Services), func(d satl.Diagnosis) bool { return other(d.Name) })
		answer = status
	case "/satl/v1/availability":
		answer = satl.Availability{At: m.status.At, Services: slices.DeleteFunc(slices.Clone(m.lines), func(l satl.Timeline) bool { return other(l.Name) })}
	case "/satl/v1/incidents":
		answer = satl.Incidents{At: m.status.At, Incidents: slices.DeleteFunc(slices.Clone(m.incidents), func(in satl.Incident) bool { return other(in.Name) })}
	}
	data, err := json.Marshal(answer)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, out)
}

func TestMonthInChromium(t *testing.T) {
	harness.Parallel(t)
	b := openTab(t)
	server := httptest.NewServer(dashboard.New(dashboard.Config{API: newMonth().answer, Zone: time.FixedZone("JST", 9*60*60)}))
	defer server.Close()
	const (
		bothOutages = `text.includes("May 31 11:09:00 to 11:09:12 JST") && text.includes("May 31 11:00:00 to 11:00:12 JST")`
		fitsAPhone  = `innerWidth == 320 && document.documentElement.scrollWidth <= 320`
		filtered    = `document.querySelector("#filter").value == "app07" && text.includes("app07") && !text.includes("app08")`
	)

	b.do(chromedp.EmulateViewport(1280, 1600), chromedp.Navigate(server.URL+"/?last=30d"))
	b.await("the lasting incident comes first", `/ongoing\s*node n2 was down/.test(document.querySelector("#incidents tbody tr").textContent)`)
	b.await("each outage has its time", bothOutages)
	b.await("the three kinds of deploys look different", `new Set([".deploy", ".unfinished", ".failed"].map((kind) =>
		(style => style.fill + style.stroke)(getComputedStyle(document.querySelector(".service " + kind))))).size == 3`)
	b.screenshot("month")
	b.do(chromedp.EmulateViewport(320, 1600, chromedp.EmulateTouch))
	b.await("the overview fits a phone", `document.querySelector("#nodes").scrollIntoView({block: "center"}), `+fitsAPhone)
	b.screenshot("month-phone")

	b.do(chromedp.KeyEvent("/" + kb.Backspace + "app07"))
	b.await("the filter applies", filtered)
	b.tap(`.service[href$="name=app07"] .line`)
	b.await("a tap on a line leads to its times", `document.querySelector("#availability") && (text => `+bothOutages+`)(document.querySelector("#availability").innerText)`)
	b.await("the service's page fits a phone", fitsAPhone)
	b.screenshot("month-service-phone")
	b.await("the earlier times have the focus", `!text.includes("revision 1, failed") && document.querySelector("#availability summary").focus() === undefined`)
	b.do(chromedp.KeyEvent(kb.Enter))
	b.await("the keyboard reaches the oldest one", `/deploy \(revision 1, failed\)\s+May 2 12:00:00 JST/.test(text)`)

	b.await("it goes back", `!document.querySelector("#availability") || history.back() === undefined`)
	b.await("Back keeps the filter", `document.querySelector("#services") && `+filtered)
	b.tap(`.windows a[href$="7d"]`)
	b.await("so does another period", `text.includes("7 days ago") && `+filtered)
	b.tap(`.service[href*="name=app07"]`)
	b.await("the service's page and its script are loaded", `document.querySelector("#availability") && document.readyState == "complete"`)
	b.tap(`nav[aria-label="Breadcrumb"] a`)
	b.await("so does the link to all services", `document.querySelector("#services") && `+filtered)
}
