// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"pgregory.net/rapid"

	"satld/internal/model/volumeapi"
)

func mustSchedule(t interface{ Fatal(...any) }, text string) Schedule {
	s, err := ParseSchedule(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestCheckLabels(t *testing.T) {
	tmpfs := map[string]string{"type": "tmpfs", "device": "tmpfs"}
	for _, c := range []struct {
		name, value string
		options     map[string]string
		says        string // "" means that the label is valid
	}{
		{LabelSchedule, "hourly:24,daily:7", nil, ""},
		{LabelSchedule, " weekly:4, monthly:12,15m:8, 6h:4", nil, ""},
		{LabelSchedule, "", nil, ""},
		{LabelSchedule, "hourly", nil, "such as hourly:24,daily:7, not \"hourly\""},
		{LabelSchedule, "hourly:0", nil, "from 1 to 1000"},
		{LabelSchedule, "hourly:1001", nil, "from 1 to 1000"},
		{LabelSchedule, "yearly:1", nil, "Periods are hourly, daily, weekly, monthly"},
		{LabelSchedule, "30s:2", nil, "whole minutes"},
		{LabelSchedule, "-1h:2", nil, "whole minutes"},
		{LabelSchedule, "hourly:2,60m:3", nil, "must be a list"},
		{LabelSchedule, "hourly:2,", nil, "must be a list"},
		{LabelSchedule, "hourly:2", tmpfs, "cannot have snapshots"},
		{LabelBefore, "psql -c CHECKPOINT", tmpfs, ""},
		{LabelTimeout, "2m", nil, ""},
		{LabelTimeout, "30", nil, "such as 30s, not \"30\""},
		{LabelTimeout, "0s", nil, "such as 30s"},
		{LabelTimeout, "2h", nil, "at most 1h"},
		{"satl.volume.snapshot", "hourly:1", nil, "unknown label satl.volume.snapshot: the labels satl.volume.* are "},
		{volumeapi.PlacementLabel, volumeapi.PlaceAnywhere, nil, ""},
		{volumeapi.PlacementLabel, "node", nil, "must be any"},
		{"tier", "back", nil, ""},
	} {
		err := CheckLabels(map[string]string{c.name: c.value}, c.options)
		switch {
		case c.says == "" && err != nil:
			t.Errorf("%s=%s: %v", c.name, c.value, err)
		case c.says != "" && (!errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), c.says)):
			t.Errorf("%s=%s: %v, want an invalid argument with %q", c.name, c.value, err, c.says)
		}
	}
}

// at parses a time in December 2026.
func at(t *testing.T, text string) time.Time {
	t.Helper()
	now, err := time.Parse("2006-01-02 15:04", "2026-12-"+text)
	if err != nil {
		t.Fatal(err)
	}
	return now
}

func TestPlan(t *testing.T) {
	for _, c := range []struct {
		name, schedule string
		existing       string // times of snapshots; with "r" they were requested
		now            string
		take, remove   string
		next           string
	}{
		{"first", "hourly:2", "", "24 15:20", "hourly-2026-12-24T1520Z", "", "24 16:00"},
		{"nothing is due", "hourly:2", "24 15:20", "24 15:59", "", "", "24 16:00"},
		{"due", "hourly:2", "24 14:00,24 15:00", "24 16:00", "hourly-2026-12-24T1600Z", "", "24 17:00"},
		{"the oldest is removed after the new one is taken", "hourly:2", "24 14:00,24 15:00,24 16:00", "24 16:00", "", "24 14:00", "24 17:00"},
		{"one for two periods", "hourly:24,daily:7", "23 23:00", "24 00:00", "daily-2026-12-24T0000Z", "", "24 01:00"},
		{"daily ones outlive hourly ones", "hourly:2,daily:2", "22 00:00,23 00:00,23 01:00,24 00:00,24 01:00,24 02:00", "24 02:10", "", "22 00:00,23 01:00", "24 03:00"},
		{"the machine was off for days", "hourly:2", "10 14:00,10 15:00", "24 16:30", "hourly-2026-12-24T1630Z", "", "24 17:00"},
		{"requested ones are neither counted nor removed", "hourly:1", "1 10:00 r,24 16:01 r", "24 16:30", "hourly-2026-12-24T1630Z", "", "24 17:00"},
		{"the clock was set back", "hourly:1", "24 14:00,24 15:00,24 16:00", "24 14:10", "", "", "24 15:00"},
		{"weeks begin on Mondays", "weekly:4", "20 23:00", "21 00:00", "weekly-2026-12-21T0000Z", "", "28 00:00"},
		{"months", "monthly:4", "1 00:00", "31 23:59", "", "", "32 00:00"},
		{"minutes", "15m:8", "24 15:00", "24 15:15", "15m-2026-12-24T1515Z", "", "24 15:30"},
		{"no schedule any more", "", "1 10:00", "24 15:00", "", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var existing []Snapshot
			for text := range strings.SplitSeq(c.existing, ",") {
				if text == "" {
					continue
				}
				created, requested := strings.CutSuffix(text, " r")
				snap := Snapshot{Name: text, Created: at(t, leading(created)), Schedule: "hourly"}
				if requested {
					snap.Schedule = ""
				}
				existing = append(existing, snap)
			}
			plan := mustSchedule(t, c.schedule).Plan(time.Time{}, existing, at(t, c.now))
			var next time.Time
			if c.next == "32 00:00" {
				next = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
			} else if c.next != "" {
				next = at(t, c.next)
			}
			if plan.Take.Name != c.take || strings.Join(plan.Remove, ",") != c.remove || !plan.Next.Equal(next) {
				t.Errorf("take %q, remove %q, next %v; want %q, %q, %v", plan.Take.Name, plan.Remove, plan.Next, c.take, c.remove, next)
			}
		})
	}
}

// A new volume has no data yet, so its first snapshot is taken later. Each of its periods still begins on time.
func TestPlanOfNewVolume(t *testing.T) {
	for _, c := range []struct{ now, take, next string }{
		{"24 15:58", "", "24 16:00"},
		{"24 16:00", "", "24 16:01"},
		{"24 16:01", "daily-2026-12-24T1601Z", "24 17:00"},
		{"24 15:57", "daily-2026-12-24T1557Z", "24 16:00"}, // the clock was set back
	} {
		plan := mustSchedule(t, "hourly:2,daily:1").Plan(at(t, "24 15:58"), nil, at(t, c.now))
		if plan.Take.Name != c.take || !plan.Next.Equal(at(t, c.next)) {
			t.Errorf("%s: take %q, next %v; want %q, %q", c.now, plan.Take.Name, plan.Next, c.take, c.next)
		}
	}
}

// leading adds a zero to a day of one digit.
func leading(text string) string {
	if strings.Index(text, " ") == 1 {
		return "0" + text
	}
	return text
}

// Whatever happens to the clock, each period gets one snapshot, the number of snapshots is limited,
// and setting the clock back removes none.
func TestPlanProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.SampledFrom([]string{"hourly:3", "hourly:24,daily:7", "15m:4,hourly:2,weekly:2,monthly:2", "daily:1"}).Draw(t, "schedule")
		s := mustSchedule(t, text)
		limit := 0
		for _, p := range s {
			limit += p.keep
		}
		now := time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)
		var existing []Snapshot
		requested := 0
		follow := func() (taken int) {
			for {
				plan := s.Plan(time.Time{}, existing, now)
				if !plan.Next.After(now) {
					t.Fatalf("at %v, the next one is due at %v", now, plan.Next)
				}
				if plan.Take.Name == "" && len(plan.Remove) == 0 {
					return taken
				}
				existing = slices.DeleteFunc(existing, func(snap Snapshot) bool { return slices.Contains(plan.Remove, snap.Name) })
				if plan.Take.Name != "" {
					taken++
					plan.Take.Created = now
					existing = append(existing, plan.Take)
				}
				if taken > 1 {
					t.Fatalf("two snapshots at one moment, %v: %v", now, existing)
				}
			}
		}
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			switch rapid.IntRange(0, 9).Draw(t, "kind") {
			case 0: // a user requests one
				requested++
				existing = append(existing, Snapshot{Name: now.String(), Created: now})
			case 1: // the machine is off
				now = now.Add(time.Duration(rapid.IntRange(0, 100).Draw(t, "days")) * 24 * time.Hour)
			case 2: // the clock is set back: nothing is removed at that moment
				now = now.Add(-time.Duration(rapid.IntRange(0, 5000).Draw(t, "back")) * time.Minute)
				if plan := s.Plan(time.Time{}, existing, now); len(plan.Remove) > 0 {
					t.Fatalf("the clock was set back to %v: %q are removed from %v", now, plan.Remove, existing)
				}
			default:
				now = now.Add(time.Duration(rapid.IntRange(0, 300).Draw(t, "minutes")) * time.Minute)
			}
			follow()
			left, past := 0, 0
			current := false // this hour, or whatever the shortest period is, has a snapshot
			for _, snap := range existing {
				switch {
				case snap.Schedule == "":
					left++
					continue
				case !snap.Created.After(now):
					past++
				}
				current = current || s[0].begin(snap.Created).Equal(s[0].begin(now))
			}
			if left != requested || past > limit || !current {
				t.Fatalf("%d of %d requested and %d scheduled snapshots, at most %d: %v", left, requested, past, limit, existing)
			}
		}
	})
}
