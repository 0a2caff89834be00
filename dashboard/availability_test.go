// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
)

func TestAvailability(t *testing.T) {
	d := newDaemon(
		satl.Diagnosis{ID: "id", Name: "web", State: satl.Healthy, Serving: 2, Desired: 2, Ports: []string{"*:80->80/tcp", "*:81->80/tcp", "*:82->80/tcp", "*:83->80/tcp"}},
		satl.Diagnosis{ID: "m", Name: "migrate", State: satl.Healthy, Idle: satl.IdleFinished},
		satl.Diagnosis{ID: "j", Name: "backup", State: satl.Healthy, Job: true, Idle: satl.IdleFinished, NextRun: now.Add(time.Hour)},
		satl.Diagnosis{ID: "s", Name: "spare", State: satl.Healthy, Idle: satl.IdleStopped},
	)
	periods := []satl.Period{
		{Start: now.Add(-time.Hour), End: now.Add(-9 * time.Second), Up: time.Hour - 9*time.Second},
		{Start: now.Add(-9 * time.Second), End: now, Down: 9 * time.Second},
	}
	d.answers["/satl/v1/availability"] = satl.Availability{At: now, Warnings: []string{"nothing is <recorded>"}, Services: []satl.Timeline{
		{ID: "id", Periods: periods, Deploys: []satl.DeployMark{{At: now, Revision: 4, Outcome: satl.OutcomeCompleted}}},
		{ID: "m", Periods: periods}, {ID: "j", Periods: periods},
	}}
	page := d.page(t, "/", "", http.StatusOK)
	reads(t, page, "1 of 1 service healthy 1 healthy 2 finished 1 stopped", "Incomplete nothing is <recorded>", "1 of 1 healthy 24 hours ago now",
		"web healthy 2/2 *:80->80/tcp, *:81->80/tcp, *:82->80/tcp and 1 more", "no data", "down 9 s, up 29 min 51 s", "deploy (revision 4, completed) 99.75 % down 9 s",
		"migrate finished", "backup finished · next run", "spare stopped")
	if strings.Count(page, " %<") != 1 || strings.Contains(page, "0/0") {
		t.Errorf("a job or a migration is shown like a server:\n%s", page)
	}
	reads(t, d.page(t, "/service?name=web", "", http.StatusOK), "*:83->80/tcp", "Availability", "99.75 %", "As a list", "down 9 s, up 29 min 51 s", "revision 4")

	d.answers["/satl/v1/availability"] = errors.New("busy")
	reads(t, d.page(t, "/", "", http.StatusOK), "Incomplete busy", "web healthy 2/2")
	delete(d.answers, "/satl/v1/availability")
	reads(t, d.page(t, "/", "", http.StatusOK), "Incomplete page not found", "web healthy 2/2")
}

func TestOnlyIdleServices(t *testing.T) {
	d := newDaemon(satl.Diagnosis{ID: "id", Name: "web", State: satl.Healthy, Idle: satl.IdleFinished, Summary: "completed"})
	reads(t, d.page(t, "/", "", http.StatusOK), "No service is running 1 finished")
	if page := d.page(t, "/service?name=web", "", http.StatusOK); strings.Contains(page, "healthy") || strings.Contains(page, "0 of 0") {
		t.Errorf("a finished service is shown as healthy:\n%s", page)
	}
}

func TestWindows(t *testing.T) {
	d := newDaemon(broken(satl.Problem{Cause: "crashes"}))
	var asked []string
	h := New(Config{API: InProcess(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("since") {
			asked = append(asked, r.URL.RawQuery)
		}
		d.ServeHTTP(w, r)
	}))})
	get(h, "/", "")
	for path, link := range map[string]string{"/?last=7d": `href="service?last=7d&amp;name=web"`, "/service?name=web&last=7d": `href="./?last=7d"`} {
		asked = nil
		page := get(h, path, "").Body.String()
		if !strings.Contains(page, link) || len(asked) != 2 || !strings.HasSuffix(asked[0], "since=168h0m0s") || asked[1] != asked[0] {
			t.Errorf("%s asks for %q, or lacks %s:\n%s", path, asked, link, page)
		}
	}
	reads(t, d.page(t, "/?last=<b>", "", http.StatusBadRequest), `is "<b>": want one of 1h, 24h, 7d, 30d`)
}
