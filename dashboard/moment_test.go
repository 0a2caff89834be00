// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"strings"
	"testing"
	"time"

	"satld/api/satl"
)

func TestPagesHaveOneZone(t *testing.T) {
	first, second := now.Add(-20*time.Minute), now.Add(-11*time.Minute)
	s := broken(satl.Problem{Cause: "crashes"})
	s.NextRun = now.Add(time.Hour)
	d := newDaemon(s, satl.Diagnosis{Name: "backup", Job: true, State: satl.Healthy, Idle: satl.IdleScheduled, NextRun: s.NextRun})
	d.answers["/satl/v1/incidents"] = satl.Incidents{At: now, Incidents: []satl.Incident{{
		Title: "web crashed 2 times", Start: first, End: second.Add(time.Second), Times: 2,
		Occurrences: []satl.Occurrence{{Start: first, End: first.Add(2 * time.Second), Duration: 2 * time.Second}, {Start: second, End: second.Add(time.Second), Duration: time.Second}},
	}}}
	d.answers["/satl/v1/availability"] = satl.Availability{At: now, Services: []satl.Timeline{{
		ID: "id", Periods: []satl.Period{{Start: first, End: second, Down: 9 * time.Minute}}, Deploys: []satl.DeployMark{{At: first}},
	}}}
	d.answers["/satl/v1/services/id/history"] = satl.History{Points: []satl.Point{{At: first, Failed: 1}}}
	h := New(Config{API: InProcess(d), Zone: time.FixedZone("JST", 9*60*60)})
	for _, path := range pages {
		page := get(h, path, "").Body.String()
		reads(t, page, "since May 1 20:57:00 JST", "May 1 22:00 JST", "May 1 20:49:00 to 20:49:01 JST (1 s)", "May 1 20:40:00 to 20:40:02 JST (2 s)")
		if strings.Contains(page, "UTC") || strings.Contains(page, `:00Z"`) {
			t.Errorf("%s has a time in UTC:\n%s", path, page)
		}
	}
}

func TestPeriodsAreUnambiguous(t *testing.T) {
	for want, period := range map[string][2]time.Duration{
		"May 1 11:00:00 to 11:30:00 UTC":                {time.Hour, 30 * time.Minute},
		"Apr 30 23:00:00 UTC to May 1 11:00:00 UTC":     {13 * time.Hour, time.Hour},
		"May 1 2025 12:00:00 UTC to May 1 11:00:00 UTC": {365 * 24 * time.Hour, time.Hour},
		"May 1 11:00:00 UTC until now":                  {time.Hour, 0},
	} {
		if got := (moment{now.Add(-period[0]), now}).until(now.Add(-period[1])); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
