// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"slices"
	"testing"
	"time"
)

func TestProof(t *testing.T) {
	for name, c := range map[string]struct {
		action      Action
		over        bool
		results     string // + passes
		unconfirmed string // ? after each result
		delays      []time.Duration
	}{
		"passes":       {Replace, false, "-++++", ".?...", []time.Duration{sec, 5 * sec, 5 * sec, 5 * sec, time.Hour}},
		"passes once":  {Replace, false, "+--", "???", []time.Duration{5 * sec, time.Minute, time.Minute}},
		"flaky":        {Replace, false, "++-+-+-+-+", "?.?.?.?...", nil},
		"only watched": {None, false, "+-", "..", []time.Duration{time.Hour, time.Hour}},
		"proven":       {Replace, true, "+-", "..", []time.Duration{time.Hour, time.Hour}},
	} {
		mark, marks, now := ".", "", time.Now()
		w := newWatched(Watch{
			Settings: Settings{Interval: time.Hour, StartInterval: sec, Retries: 3, Action: c.action},
			Proof: &Proof{
				Active:      func() bool { return !c.over },
				Unconfirmed: func(is bool) { mark = map[bool]string{true: "?", false: "."}[is] },
			},
		}, now)
		var delays []time.Duration
		for _, sign := range c.results {
			r := Result{Start: now, End: now}
			if sign == '-' {
				r.ExitCode = 1
			}
			w.health = Fold(w.health, w.Settings, now, r)
			w.foldProof(r)
			marks, delays = marks+mark, append(delays, w.delay())
		}
		if marks != c.unconfirmed || c.delays != nil && !slices.Equal(delays, c.delays) {
			t.Errorf("%s: %s, delays %v; want %s, %v", name, marks, delays, c.unconfirmed, c.delays)
		}
	}
}
