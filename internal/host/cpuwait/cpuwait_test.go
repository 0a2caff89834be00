// SPDX-License-Identifier: BSD-2-Clause

package cpuwait

import (
	"testing"
	"time"
)

func TestStarved(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		now   Sample
		limit float64
		want  bool
	}{
		"idle on a starved node":      {Sample{Used: 20 * ms, Waited: 2000 * ms}, 0, true},
		"far below its limit":         {Sample{Used: 20 * ms, Waited: 2000 * ms}, 0.5, true},
		"at its limit now and then":   {Sample{Used: 20 * ms, Waited: 2000 * ms}, 0.01, false},
		"always at its limit":         {Sample{Used: 250 * ms, Waited: 4750 * ms}, 0.05, false},
		"its workers compute":         {Sample{Used: 2000 * ms, Waited: 3000 * ms}, 0, false},
		"its workers wait for others": {Sample{Used: 20 * ms, Waited: 400 * ms}, 0, false},
		"deadlocked":                  {Sample{}, 0, false},
		"restarted":                   {Sample{Used: -ms, Waited: 2000 * ms}, 0, false},
		"a starved jail":              {Sample{Used: 20 * ms, Queued: true}, 0, true},
		"a jail that computes":        {Sample{Used: 2000 * ms, Queued: true}, 0, false},
		"a jail at its limit":         {Sample{Used: 250 * ms, Queued: true}, 0.05, false},
	} {
		c.now.At = time.Unix(5, 0)
		if got := Starved(Sample{At: time.Unix(0, 0), Queued: true}, c.now, c.limit); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
		if Starved(Sample{}, c.now, c.limit) {
			t.Errorf("%s: starved at the first sample", name)
		}
	}
}

func TestThreadsStarved(t *testing.T) {
	before := Threads{1: {}, 2: {}, 3: {Used: time.Hour}} // the third one ends
	for each, want := range map[Sample]bool{
		{Used: 10 * time.Millisecond, Waited: 4 * time.Second}:  true,
		{Used: 200 * time.Millisecond, Waited: 4 * time.Second}: false,
		{Used: time.Millisecond, Waited: time.Second}:           false,
	} {
		each.At = each.At.Add(5 * time.Second)
		if got := ThreadsStarved(before, Threads{1: each, 2: each}); got != want {
			t.Errorf("%+v: %v", each, got)
		}
	}
}
