// SPDX-License-Identifier: BSD-2-Clause

package sim

import (
	"math"
	"slices"
	"sync"
	"testing"

	"satld/test/internal/promise"
)

// ceilings limit the requests that the fixed seeds may lose together. Where a fault hits depends on the
// placement of tasks, which a seed does not fix, so the rows that vary most have the most room.
var ceilings = promise.Counts{
	promise.Crash:        15,
	promise.Failing:      270,
	promise.NotEjected:   12,
	promise.LostMachine:  55,
	promise.BrokenLink:   50,
	promise.BrokenPath:   200,
	promise.SilentNode:   60,
	promise.Recovering:   30,
	promise.NewTask:      20,
	promise.Reconnecting: 50,
	promise.Moving:       400,
	promise.NoDaemon:     450,
	promise.NoManager:    40,
	promise.CutOff:       20,
	promise.Stranded:     20,
	promise.Stopping:     20,
	promise.CachedName:   10,
	promise.WrongPort:    150,
	promise.LongRequest:  10,
	promise.Overload:     5,
}

// sweepRates limit the requests that 100 fresh seeds may lose on average, if each counts up to the ceilings. Fresh
// seeds have other faults than the fixed ones. Each rate is the mean of the 150 seeds from 47020000 plus three
// standard errors, and at least twice the ceiling, for faults that were too rare to appear in these.
var sweepRates = promise.Counts{
	promise.Crash:        72,
	promise.Failing:      4700,
	promise.NotEjected:   93,
	promise.LostMachine:  550,
	promise.BrokenLink:   670,
	promise.BrokenPath:   1500,
	promise.SilentNode:   190,
	promise.Recovering:   130,
	promise.NewTask:      140,
	promise.Reconnecting: 330,
	promise.Moving:       1300,
	promise.NoDaemon:     3100,
	promise.NoManager:    280,
	promise.CutOff:       110,
	promise.Stranded:     40,
	promise.Stopping:     77,
	promise.CachedName:   140,
	promise.WrongPort:    980,
	promise.LongRequest:  20,
	promise.Overload:     14,
}

// sweepCeilings returns the ceilings for a number of fresh seeds.
//
// A seed counts between 0 and its row's ceiling, so the variance of a sum is at most its mean times that ceiling.
// A sweep may exceed the mean by three such deviations and one whole seed. With a rate of 1000 and a ceiling
// of 100, that is 10 + 94 + 100 for one seed, and 3000 + 1643 + 100 for 300.
func sweepCeilings(seeds int) (scaled promise.Counts) {
	for e, ceiling := range ceilings {
		mean := float64(sweepRates[e]*seeds) / 100
		scaled[e] = int(mean+3*math.Sqrt(mean*float64(ceiling))) + ceiling
	}
	return scaled
}

// seedTally sums the requests of seeds that are played in parallel.
type seedTally struct {
	mu     sync.Mutex
	seeds  int
	sum    promise.Tally
	capped promise.Tally // each seed counts up to the ceilings, because a single one can lose more than 100 others
}

func (s *seedTally) add(requests promise.Tally) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seeds++
	s.sum.Add(requests)
	for e, n := range requests.Failed {
		s.capped.Failed[e] += min(n, ceilings[e])
	}
}

// judged returns the counts to which ceilings apply, and these ceilings.
func (s *seedTally) judged(sweep bool) (promise.Tally, promise.Counts) {
	if sweep {
		return s.capped, sweepCeilings(s.seeds)
	}
	return s.sum, ceilings
}

// report prints the table, and applies the ceilings.
func (s *seedTally) report(t *testing.T) {
	if s.seeds == 0 {
		return
	}
	t.Logf("%d seeds:\n%v", s.seeds, s.sum)
	counted, most := s.judged(*seeds != 0)
	for _, e := range counted.Above(most) {
		t.Errorf("%q: %d of %d failed requests count, and the ceiling is %d", e, counted.Failed[e], s.sum.Failed[e], most[e])
	}
}

func TestSweepCeilings(t *testing.T) {
	for e := promise.None + 1; e.Avoidable(); e++ {
		if ceilings[e] == 0 || sweepRates[e] == 0 {
			t.Fatalf("%q lacks a ceiling or a rate", e)
		}
		// Of 300 seeds, this many reach the ceiling if the row is at its rate.
		usual := 3 * sweepRates[e] / ceilings[e]
		for _, tc := range []struct {
			name                 string
			seeds, unlucky, each int
			want                 []promise.Excuse
		}{
			{"one very unlucky seed", 1, 1, 100 * ceilings[e], nil},
			{"one such seed in a sweep", 300, 1, 100 * ceilings[e], nil},
			{"the usual rate", 300, usual, ceilings[e], nil},
			{"three times that rate", 300, 3 * usual, ceilings[e], []promise.Excuse{e}},
			{"a loss in every seed", 300, 300, 3*sweepRates[e]/100 + 1, []promise.Excuse{e}},
		} {
			var sum seedTally
			for i := range tc.seeds {
				var requests promise.Tally
				if i < tc.unlucky {
					requests.Failed[e] = tc.each
				}
				sum.add(requests)
			}
			counted, most := sum.judged(true)
			if got := counted.Above(most); !slices.Equal(got, tc.want) {
				t.Errorf("%q, %s: %v are above their ceilings, want %v", e, tc.name, got, tc.want)
			}
		}
	}
}
