// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"maps"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/orchestrator/task"
)

// withCapacity returns the script of tasks whose nodes report for how many tasks they have memory.
func withCapacity(byNode map[string]int, behaves func(*api.Task) script) func(*api.Task) script {
	return func(t *api.Task) script {
		s := behaves(t)
		s.capacity = byNode[t.NodeID]
		return s
	}
}

// mostProcesses waits for the end of a rollout under changing leaders, and returns the most processes of each node.
func (s *sim) mostProcesses(want api.UpdateStatus_UpdateState) map[string]int {
	s.t.Helper()
	most := map[string]int{}
	s.await(time.Hour, want.String(), func() bool {
		now := map[string]int{}
		for _, t := range s.begunTasks() {
			if !ended(t) {
				now[t.NodeID]++
				most[t.NodeID] = max(most[t.NodeID], now[t.NodeID])
			}
		}
		if s.rng.IntN(50) == 0 {
			s.newLeader()
		}
		return s.status() == want.String()
	})
	return most
}

func TestWaveFitsTheMemoryOfEachNode(t *testing.T) {
	type byNode = map[string]int
	ownSize := func(spec *api.ServiceSpec) { spec.Update.Parallelism = 3 }
	for name, c := range map[string]struct {
		replicas       uint64
		change         func(*api.ServiceSpec)
		stop           time.Duration
		capacity, most byNode
	}{
		"one more":            {8, nil, time.Second, byNode{"n1": 9}, byNode{"n1": 9}},
		"two more":            {16, nil, time.Second, byNode{"n1": 18}, byNode{"n1": 18}},
		"none more":           {8, nil, time.Second, byNode{"n1": 8}, byNode{"n1": 9}},
		"plenty":              {16, nil, time.Second, byNode{"n1": 500}, byNode{"n1": 20}},
		"an earlier release":  {16, nil, time.Second, nil, byNode{"n1": 20}},
		"slow stops":          {8, nil, 2 * time.Minute, byNode{"n1": 9}, byNode{"n1": 9}},
		"a chosen size":       {8, ownSize, time.Second, byNode{"n1": 9}, byNode{"n1": 11}},
		"two nodes, one more": {16, nil, time.Second, byNode{"n1": 9, "n2": 9}, byNode{"n1": 9, "n2": 9}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, len(c.most), func(s *sim) {
				s.establish(presetSpec(c.replicas, inWaves, c.change), withCapacity(c.capacity, stopsIn(c.stop)))
				s.image("v2")
				if most := s.mostProcesses(updateCompletes); !maps.Equal(most, c.most) {
					t.Errorf("the nodes had up to %v processes, want %v", most, c.most)
				}
			})
		})
	}
}

func TestSmallNodeDoesNotShrinkTheWavesOfOthers(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.establish(presetSpec(24, inWaves), withCapacity(map[string]int{"n1": 500, "n2": 13}, accepting))
		s.image("v2")
		if most := s.mostProcesses(updateCompletes); most["n1"] < 14 || most["n2"] > 13 {
			t.Errorf("the nodes had up to %v processes", most)
		}
	})
}

func TestWaveDoesNotStartAfterItsRollback(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(16, inWaves), withCapacity(map[string]int{"n1": 17}, stopsIn(10*time.Second)))
		s.image("v2")
		var waiting *api.Task
		s.await(time.Minute, "a task waits", func() bool {
			waiting = firstOf(s.tasks(), func(t *api.Task) bool { return t.Status.State == api.TaskStateReady && task.ToldToWait(t) })
			return waiting != nil
		})
		s.rollback()
		s.expectEnd(5*time.Minute, updateRollsBack)
		s.expectOnly("v1", 16)
		if last := firstOf(s.tasks(), func(t *api.Task) bool { return t.ID == waiting.ID }); last.Status.GetContainer() != nil {
			t.Errorf("task %s was started:\n%s", last.ID, s.dump())
		}
	})
}

// A slot whose failures the user tolerates never frees its memory.
func TestWaveDoesNotWaitForAFailedSlot(t *testing.T) {
	continues := func(spec *api.ServiceSpec) { spec.Update.FailureAction = api.UpdateConfig_CONTINUE }
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(8, inWaves, continues), withCapacity(map[string]int{"n1": 9}, func(t *api.Task) script {
			if t.Slot == 1 && imageOf(t) == "v2" {
				return hangsAtStart(t)
			}
			return accepting(t)
		}))
		s.image("v2")
		s.expectEnd(5*time.Minute, updateCompletes)
	})
}
