// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"testing"
	"time"
)

func TestFactor(t *testing.T) {
	for loadavg, want := range map[string]float64{
		"0.12 0.30 0.28 1/280 4711":      1,
		"3.00 0.30 0.28 1/280 4711":      1.5,
		"3.00 0.30 0.28 9/280 4711":      4.5,
		"99.00 0.30 0.28 1/280 4711":     maxFactor,
		"":                               1,
		"not a number, nor 4 of them /x": 1,
	} {
		if got := factor(loadavg, 2); got != want {
			t.Errorf("%q: %v, want %v", loadavg, got, want)
		}
	}
}

func TestExpired(t *testing.T) {
	if now := time.Now(); Expired(now, time.Minute) || !Expired(now.Add(-Stretched(maxFactor*time.Second)-time.Second), time.Second) {
		t.Error("a wait of a minute expired at once, or one of a second never did")
	}
}

func TestSlowdown(t *testing.T) {
	for text, want := range map[string]float64{"": 1, "2.5": 2.5, "0.5": 0, "101": 0, "NaN": 0, "slow": 0} {
		if got, err := parseSlowdown(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: %v, %v, want %v", text, got, err, want)
		}
	}
	defer func(was float64) { slowdown = was }(slowdown)
	slowdown = 100
	if Expired(time.Now().Add(-time.Minute), time.Second) {
		t.Error("a wait of a second is not stretched")
	}
}
