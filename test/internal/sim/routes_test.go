// SPDX-License-Identifier: BSD-2-Clause

package sim

import (
	"testing"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// firstRoutedSeed leaves the earlier seeds as they are, because they are regression tests.
const firstRoutedSeed = 47069165

// generate returns the schedule of a seed. Two new seeds in three have routes.
func generate(seed uint64) schedule.Schedule {
	if seed < firstRoutedSeed || seed%3 == 0 {
		return schedule.Generate(seed)
	}
	return WithRoutes(schedule.Generate(seed))
}

// testLossless accepts no excuse for a GET through a route, not even that no task is healthy: the gateway waits for one.
func testLossless(t *testing.T, p Player, s schedule.Schedule) {
	t.Parallel()
	r, err := p.Play(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	report(t, s, r)
	if r.Broken == "" && (r.Routed.Sent == 0 || r.Routed.Failed != promise.Counts{}) {
		t.Errorf("want GETs through routes, and none that fails:\n%s", r.Trace)
	}
}
