// SPDX-License-Identifier: BSD-2-Clause

package sim

import (
	"flag"
	"fmt"
	"slices"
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
		if seemsToRecover(s) {
			t.Skip("a known loss: the preset gives a single replica with data 5 minutes if it answers 503")
		}
		t.Errorf("the preset is more than %d points worse:\n\n%v\n%s", maxPresetLoss, s.WithPreset(), preset.Trace)
	}
}

// seemsToRecover reports whether the only replica of a service with data answers 503. See "Time to recover" in docs/reference/health/preset.md.
func seemsToRecover(s schedule.Schedule) bool {
	spec := schedule.Default.With(s.Steps[0].Settings...)
	answers503 := slices.ContainsFunc(s.Steps, func(step schedule.Step) bool { return step.Op == schedule.Fail })
	return answers503 && spec.Has(schedule.Volume) && spec[schedule.Replicas] == 1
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
