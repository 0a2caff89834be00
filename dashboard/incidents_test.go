// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"net/http"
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
		list.Incidents = append(list.Incidents, satl.Incident{Kind: satl.FindingDeploy, Title: "deploy of web", Start: now})
	}
	d := newDaemon(satl.Diagnosis{ID: "id", Name: "web", State: satl.Healthy})
	d.answers["/satl/v1/incidents"] = list
	for _, path := range []string{"/", "/service?name=web"} {
		page := d.page(t, path, "", http.StatusOK)
		reads(t, page, "Incidents", "ongoing deploy of web", "1 h 0 min ago 1m30s web was down image <b> is not available cannot be started", "has 3 more")
		if strings.Contains(page, "SECRET") {
			t.Errorf("%s shows the arguments of a command", path)
		}
	}
}
