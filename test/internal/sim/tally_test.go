// SPDX-License-Identifier: BSD-2-Clause

package sim

import (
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

// seedTally sums the requests of seeds that are played in parallel.
type seedTally struct {
	mu    sync.Mutex
	seeds int
	sum   promise.Tally
}

func (s *seedTally) add(requests promise.Tally) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seeds++
	s.sum.Add(requests)
}

// report prints the table, and applies the ceilings to the fixed seeds.
func (s *seedTally) report(t *testing.T) {
	if s.seeds == 0 {
		return
	}
	t.Logf("%d seeds:\n%v", s.seeds, s.sum)
	if *seeds != 0 {
		return
	}
	for _, e := range s.sum.Above(ceilings) {
		t.Errorf("%q: %d requests failed, and the ceiling is %d", e, s.sum.Failed[e], ceilings[e])
	}
}
