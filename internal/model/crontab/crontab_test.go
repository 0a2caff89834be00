// SPDX-License-Identifier: BSD-2-Clause

package crontab

import (
	"strings"
	"testing"
	"time"
)

func TestRuns(t *testing.T) {
	const berlin, layout = "CRON_TZ=Europe/Berlin ", "01-02T15:04"
	// Times are in UTC, in 2027. Berlin changes its clocks at 01:00 on 28 March and 31 October.
	for _, c := range []struct{ schedule, from, want string }{
		{berlin + "30 2 * * *", "03-27T00:00", "03-27T01:30 03-28T01:30 03-29T00:30"},
		{berlin + "30 2 * * *", "03-28T01:10", "03-28T01:30"},
		{berlin + "30 2 * * *", "10-30T00:00", "10-30T00:30 10-31T00:30 11-01T01:30"},
		{berlin + "30 2 * * *", "10-31T01:10", "11-01T01:30"},
		{berlin + "0 3 * * *", "03-27T00:00", "03-27T02:00 03-28T01:00 03-29T01:00"},
		{berlin + "0 3 * * *", "10-30T00:00", "10-30T01:00 10-31T02:00 11-01T02:00"},
		{berlin + "0 2,3 * * *", "03-28T00:00", "03-28T01:00 03-29T00:00"},
		{berlin + "30 * * * *", "10-31T00:00", "10-31T00:30 10-31T01:30 10-31T02:30"},
		{berlin + "0 0 30 2 *", "03-01T00:00", "01-01T00:00"}, // never
		{"CRON_TZ=America/New_York 30 1 * * *", "11-07T00:00", "11-07T05:30 11-08T06:30"},
		{"CRON_TZ=America/Santiago @daily", "09-04T00:00", "09-04T04:00 09-05T04:00 09-06T03:00"},
		{"0 3 * * 7", "01-01T00:00", "01-03T03:00 01-10T03:00"},
		{"0 3 * * tue,6-7", "01-01T00:00", "01-02T03:00 01-03T03:00 01-05T03:00"},
		{"0 3 * * 4-7/2", "01-01T00:00", "01-02T03:00 01-07T03:00"},
		{"0 3 * * fri-SUN", "01-01T00:00", "01-01T03:00 01-02T03:00 01-03T03:00 01-08T03:00"},
		{"0 3 * * sat-7", "01-01T00:00", "01-02T03:00 01-03T03:00 01-09T03:00"},
		{"0 3 * * 6-0", "01-01T00:00", "01-02T03:00 01-03T03:00 01-09T03:00"},
		{"0 3 * * sun-sun", "01-01T00:00", "01-03T03:00 01-10T03:00"},
		{"0 3 * * 5/2", "01-01T00:00", "01-01T03:00 01-03T03:00 01-08T03:00"},
		// A day must match both fields if one begins with a star, and otherwise either. 4 January is a Monday.
		{"0 3 */2 * 1", "01-01T00:00", "01-11T03:00 01-25T03:00 02-01T03:00"},
		{berlin + "0 3 */2 * 1", "01-01T00:00", "01-11T02:00"},
		{"0 3 1-7 * */7", "01-01T00:00", "01-03T03:00 02-07T03:00"},
		{"0 3 1-31/2 * 1", "01-02T00:00", "01-03T03:00 01-04T03:00 01-05T03:00"},
		{"0 3 1,* * 1", "01-01T00:00", "01-01T03:00 01-02T03:00"},
		{"0 3 ? * mon", "01-01T00:00", "01-04T03:00 01-11T03:00"},
		{"0 3 31 2 mon", "01-01T00:00", "02-01T03:00 02-08T03:00"},
		{"@weekly", "01-01T00:00", "01-03T00:00 01-10T00:00"},
		{"@monthly", "01-01T00:00", "02-01T00:00"},
		{"@every_minute", "01-01T00:00", "01-01T00:01 01-01T00:02"},
		{"TZ=UTC\t@midnight", "01-01T00:00", "01-02T00:00"},
		{"7 7 7 7 *", "01-01T00:00", "07-07T07:07"},
	} {
		schedule, err := Parse(c.schedule)
		if err != nil {
			t.Fatalf("%s: %v", c.schedule, err)
		}
		at, err := time.Parse("2006-"+layout, "2027-"+c.from)
		if err != nil {
			t.Fatal(err)
		}
		for want := range strings.FieldsSeq(c.want) {
			if at = schedule.Next(at); at.Format(layout) != want {
				t.Errorf("%s from %s runs at %s, want %s", c.schedule, c.from, at.Format(layout), want)
			}
		}
	}
}

func TestRareRunIsFound(t *testing.T) {
	schedule, err := Parse("0 3 29 2 */7") // a leap day that is a Sunday
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, want := range []int{2032, 2060, 2088, 2128} {
		if at = schedule.Next(at); at.Year() != want {
			t.Fatalf("runs at %v, want %d", at, want)
		}
	}
	if Never(schedule) {
		t.Error("it counts as never due")
	}
}

func TestRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"0 3 * * 8":       "from 0 to 7",
		"0 3 * * 17":      "from 0 to 7",
		"0 3 * * 5-8":     "from 0 to 7",
		"0 3 * * friday":  "such as mon",
		"0 3 * * 7-1":     "past Sunday",
		"0 3 * * fri-mon": "fri-sun,sun-mon",
		"0 3 * * 1-7/0":   "positive",
		", 3 * * *":       "without a value",
		"@reboot":         "boot of a machine",
		"@every_second":   "once a minute",
		"@300":            "@every 300s",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
