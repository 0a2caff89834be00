// SPDX-License-Identifier: BSD-2-Clause

package monitor

import (
	"testing"
	"time"

	"satld/api/satl"
	"satld/cmd/satl/internal/statuspage"
)

var cet = time.FixedZone("CET", 3600)

func TestSinceParameter(t *testing.T) {
	for text, want := range map[string]string{
		"8:30": "2030-01-03T08:30:00+01:00", "18:00": "2030-01-02T18:00:00+01:00",
		"90m": "1h30m0s", "7d": "168h0m0s", "2030-01-02": "2030-01-02T00:00:00+01:00", "2030-01-02 18:00": "2030-01-02T18:00:00+01:00",
		"2030-01-02T18:00:00Z": "2030-01-02T18:00:00Z", "": "", "-1h": "", "24": "", "999999d": "", "yesterday": "",
	} {
		if got, err := sinceParameter(text, time.Date(2030, 1, 3, 9, 0, 0, 0, cet)); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestIncidentsPage(t *testing.T) {
	at := time.Date(2030, 1, 2, 3, 0, 0, 0, time.UTC)
	list := satl.Incidents{At: at, Incidents: []satl.Incident{
		{Title: "web crashed 2 times", Start: at, End: at.Add(time.Hour), Times: 2, Duration: time.Minute, Causes: []satl.Cause{{Text: "\x1b[2J"}}},
		{Title: "node n2 was down", Start: at, Times: 1, Duration: 90 * time.Second},
	}}
	const want = `START (CET)          DURATION    WHAT AND WHY
2030-01-02 04:00:00  1m          web crashed 2 times (the last time ended 2030-01-02 05:00:00)
                                   \x1b[2J
2030-01-02 04:00:00  1m30s       ONGOING: node n2 was down
`
	if got := incidentsPage(statuspage.Screen{}, list, cet).String(); got != want {
		t.Errorf("got\n%s", got)
	}
}
