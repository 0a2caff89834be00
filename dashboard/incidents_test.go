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
		list.Incidents = slices.Insert(list.Incidents, 0, satl.Incident{Kind: satl.FindingDegraded, Title: "web was degraded", Start: now.Add(-2 * time.Hour)})
		list.Incidents = append(list.Incidents, satl.Incident{Kind: satl.FindingDeploy, Title: "deploy of web (completed)", Start: now})
	}
	list.Incidents = append(list.Incidents, satl.Incident{Kind: satl.FindingRollout, Title: "deploy of web (failed)", Start: now})
	d := newDaemon(satl.Diagnosis{ID: "id", Name: "web", State: satl.Healthy})
	d.answers["/satl/v1/incidents"] = list
	for _, path := range []string{"/", "/service?name=web"} {
		page := d.page(t, path, "", http.StatusOK)
		reads(t, page, "Incidents", "ongoing deploy of web (failed)", "1 h 0 min ago 1m30s web was down image <b> is not available cannot be started", "satl incidents --since 24h has 4 more")
		if strings.Contains(page, "(completed)") {
			t.Errorf("%s lists a successful deploy as an incident", path)
		}
		if strings.Contains(page, "SECRET") {
			t.Errorf("%s shows the arguments of a command", path)
		}
	}
}
