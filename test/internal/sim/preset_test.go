// SPDX-License-Identifier: BSD-2-Clause

package sim

import (
	"flag"
	"fmt"
	"testing"

	"satld/test/internal/schedule"
)

var breakages = flag.Uint64("breakages", 40, "how many breakages to play with and without the preset, from -seed")

// maxPresetLoss is by how many percentage points more requests may fail with the preset than without.
const maxPresetLoss = 10

// testPreset judges each breakage by itself, so that a gain in one hides no loss in another.
func testPreset(t *testing.T, p Player) {
	for _, file := range glob(t, "testdata/breakages/*.steps") {
		t.Run("breakage="+scriptName(file), func(t *testing.T) { compare(t, p, read(t, file)) })
	}
	for i := range *breakages {
		seed := *first + i
		t.Run(fmt.Sprint("breakage=", seed), func(t *testing.T) { compare(t, p, schedule.Breakage(seed)) })
	}
}

// compare plays a schedule without and with the preset. All failed requests count, whatever their excuse.
func compare(t *testing.T, p Player, s schedule.Schedule) {
	t.Parallel()
	plain, preset := measure(t, p, s), measure(t, p, s.WithPreset())
	without, with := plain.Measured.FailedPercent(), preset.Measured.FailedPercent()
	t.Logf("%.1f %% of the requests fail without the preset, and %.1f %% with it", without, with)
	if with-without > maxPresetLoss {
		t.Errorf("the preset is more than %d points worse:\n\n%v\n%s", maxPresetLoss, s.WithPreset(), preset.Trace)
	}
}

// measure plays a schedule that has a schedule.Measure.
func measure(t *testing.T, p Player, s schedule.Schedule) Result {
	r, err := p.Play(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	report(t, s, r)
	if r.Measured.Sent == 0 {
		t.Fatal("no request was measured")
	}
	return r
}
