// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
)

func TestIncidents(t *testing.T) {
	list := satl.Incidents{At: now, Incidents: []satl.Incident{{
		Title: "web was down", Start: now.Add(-time.Hour), End: now, Duration: 90 * time.Second,
		Causes: []satl.Cause{{Text: "image <b> is not available"}, {Problem: satl.StartFails, Text: "cannot be started: app --key=SECRET"}},
	}}}
	for range mostIncidents + 2 {
		list.Incidents = slices.Insert(list.Incidents, 0, satl.Incident{Kind: satl.FindingDegraded, Title: "web was degraded", Start: now.Add(-2 * time.Hour), End: now.Add(-time.Hour)})
		list.Incidents = append(list.Incidents, satl.Incident{Kind: satl.FindingDeploy, Title: "deploy of web (completed)", Start: now})
	}
	list.Incidents = append(list.Incidents, satl.Incident{Kind: satl.FindingRollout, Title: "deploy of web (failed)", Start: now})
	d := newDaemon(satl.Diagnosis{ID: "id", Name: "web", State: satl.Healthy})
	d.answers["/satl/v1/incidents"] = list
	for _, path := range []string{"/", "/service?name=web"} {
		page := d.page(t, path, "", http.StatusOK)
		reads(t, page, "Incidents", "ongoing deploy of web (failed)", "May 1 11:00:00 UTC 1 h 0 min ago 1 min 30 s web was down image <b> is not available cannot be started", "satl incidents --since 24h has 3 more")
		if strings.Contains(page, "(completed)") {
			t.Errorf("%s lists a successful deploy as an incident", path)
		}
		if strings.Contains(page, "SECRET") {
			t.Errorf("%s shows the arguments of a command", path)
		}
	}
}

func TestLastingIncidentsComeFirst(t *testing.T) {
	list := satl.Incidents{At: now}
	for range mostIncidents + 1 {
		list.Incidents = append(list.Incidents, satl.Incident{Title: "it lasts", Start: now.Add(-3 * time.Hour)})
	}
	list.Incidents = append(list.Incidents, satl.Incident{Title: "it has just ended", Start: now.Add(-2 * time.Hour), End: now})
	for range mostIncidents + 1 {
		list.Incidents = append(list.Incidents, satl.Incident{Title: "it was short", Start: now.Add(-time.Hour), End: now.Add(-time.Hour)})
	}
	d := newDaemon()
	d.answers["/satl/v1/incidents"] = list
	want := append(slices.Repeat([]string{"ongoing it lasts"}, mostIncidents+1), "it has just ended", "it was short", "has 2 more")
	reads(t, d.page(t, "/", "", http.StatusOK), want...)
}

func TestCountsSayWhatTheyCount(t *testing.T) {
	d := newDaemon(satl.Diagnosis{ID: "id", Name: "web", State: satl.Healthy, Restarts: 12})
	d.answers["/satl/v1/incidents"] = satl.Incidents{At: now, Incidents: []satl.Incident{{Title: "web crashed 3 times", Crashes: 3}}}
	reports := slices.Repeat([]satl.Report{{Record: []byte("{}")}}, 9)
	d.answers["/satl/v1/services/id/versions"] = satl.Versions{Versions: []satl.Version{{Reports: reports}}}
	reads(t, d.page(t, "/service?name=web", "", http.StatusOK),
		"Restarts 12 after crashes and failed starts", "web crashed 3 times", "A crash is the failure of a task that had served", "9 failed starts")
}
