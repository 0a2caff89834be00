// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"testing"
	"testing/synctest"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
)

func (f *fakeRuntime) FreeMemory(string) (uint64, error) { return f.free, nil }

func TestCapacityFor(t *testing.T) {
	for name, c := range map[string]struct {
		free        uint64
		old, others []uint64
		want        int64
	}{
		"no old task":         {1000, nil, []uint64{100}, 0},
		"no usage is counted": {1000, []uint64{0, 0}, nil, 0},
		"full":                {90, []uint64{100, 100}, nil, 2},
		"one more":            {210, []uint64{50, 150}, nil, 3},
		"a new one will grow": {300, []uint64{100, 100}, []uint64{30}, 4},
		"a new one has grown": {300, []uint64{100, 100}, []uint64{200}, 5},
		"they will need more": {50, []uint64{100}, []uint64{0, 0}, 3},
	} {
		if got := capacityFor(c.free, c.old, c.others); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestTaskOfAWaveReportsTheCapacityWhileItIsReady(t *testing.T) {
	type reporter interface {
		Condition(api.TaskState) (condition.Condition, string, <-chan struct{})
	}
	for pace, want := range map[taskstate.Pace]int{taskstate.InWave: 3, taskstate.Unpaced: 0} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			b.rt.usage.MemoryStats.Usage, b.rt.free = 100, 250
			if err := prepared(t, b, webTask(nil)).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			next := taskstate.With(webTask(nil), func(s *taskstate.State) { s.Rollout.ID, s.Rollout.Pace = "update", pace })
			next.ID = "task2"
			c := prepared(t, b, next).(reporter)
			ready, _, _ := c.Condition(api.TaskStateReady)
			starting, _, _ := c.Condition(api.TaskStateStarting)
			if ready.Capacity != want || starting.Capacity != 0 {
				t.Errorf("pace %q: the capacity is %d, and then %d", pace, ready.Capacity, starting.Capacity)
			}

			ready.Put(&next.Status)
			if again, _, _ := controllerOf(t, b, next).(reporter).Condition(api.TaskStateReady); again.Capacity != want {
				t.Errorf("pace %q: the next agent reports %d", pace, again.Capacity)
			}
		})
	}
}
