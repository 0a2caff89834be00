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
	all := d.answers["/satl/v1/availability"].(satl.Availability)
	d.answers["/satl/v1/availability"] = satl.Availability{At: now, Services: all.Services[:1]}
	reads(t, d.page(t, "/service?name=web", "", http.StatusOK), "*:83->80/tcp", "Availability", "99.75 %", "deploy (revision 4, completed) May 1 12:00:00 UTC", "down 9 s May 1 11:59:51 UTC until now")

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
	h := New(Config{Zone: time.UTC, API: InProcess(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("since") {
			asked = append(asked, r.URL.RawQuery)
		}
		d.ServeHTTP(w, r)
	}))})
	get(h, "/", "")
	for path, link := range map[string]string{"/?last=7d": `href="service?last=7d&amp;name=web"`, "/service?name=web&last=7d": `href="./?last=7d"`} {
		asked = nil
		page := get(h, path, "").Body.String()
		if !strings.Contains(page, link) || len(asked) != 2 || !strings.HasSuffix(asked[0], "since=2026-04-24T12%3A00%3A00Z") || asked[1] != asked[0] {
			t.Errorf("%s asks for %q, or lacks %s:\n%s", path, asked, link, page)
		}
	}
	reads(t, d.page(t, "/?last=<b>", "", http.StatusBadRequest), `is "<b>": want one of 1h, 24h, 7d, 30d`)
}

func TestJobsThatRunAreCountedApart(t *testing.T) {
	web := satl.Diagnosis{ID: "web", Name: "web", State: satl.Healthy, Serving: 1, Desired: 1}
	for _, state := range []satl.State{satl.Updating, satl.Healthy} {
		job := satl.Diagnosis{ID: "id", Name: "backup", State: state, Job: true}
		page := newDaemon(job, web).page(t, "/", "", http.StatusOK)
		reads(t, page, "1 of 1 service healthy 1 healthy 1 job running", "1 of 1 healthy", "backup running job")
		if strings.Contains(page, "updating") || !strings.Contains(page, `<h1 class="healthy"`) {
			t.Errorf("a run that is %s looks like a rollout:\n%s", state, page)
		}
		reads(t, newDaemon(job).page(t, "/", "", http.StatusOK), "Only jobs are running")
	}
	failed := broken(satl.Problem{Cause: "crashes"})
	failed.Job = true
	reads(t, newDaemon(failed, web).page(t, "/", "", http.StatusOK), "1 of 2 services healthy 1 down")
}
