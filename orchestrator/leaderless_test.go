// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/restart"
)

// reportRestarts reports that a task's node has restarted it, and its state after that.
func (s *sim) reportRestarts(x *api.Task, n uint64, state api.TaskState) {
	s.update(func(tx store.Tx) error {
		t := store.GetTask(tx, x.ID)
		t.Status.State, t.Status.Timestamp = state, timestamp(time.Now())
		condition.Condition{Restarts: restart.Tally{Count: n, Last: time.Now()}}.Put(&t.Status)
		return store.UpdateTask(tx, t)
	})
}

// A node's own restarts count, also if the service was changed before them.
func TestRestartsOfNodeCount(t *testing.T) {
	for _, relabelled := range []bool{false, true} {
		for restarts, tasks := range map[uint64]int{1: 2, 2: 1} {
			simulate(t, 1, func(s *sim) {
				s.create(simSpec(1, withRestarts(2, 0, 0)))
				s.awaitServing("v1", 1)
				if relabelled {
					s.change(func(spec *api.ServiceSpec) { spec.Annotations.Labels = map[string]string{"a": "b"} })
				}
				time.Sleep(time.Minute)
				s.reportRestarts(s.serving()[0], restarts, api.TaskStateFailed)
				time.Sleep(time.Minute)
				if b := s.budget(); s.watch.made(1) != tasks || b.Used != 2 || b.Exhausted != (tasks == 1) {
					t.Errorf("relabelled %t, %d restarts: %+v\n%s", relabelled, restarts, b, s.dump())
				}
			})
		}
	}
}

func TestRestartByNodeFailsRollout(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(1, func(spec *api.ServiceSpec) { spec.Update = &api.UpdateConfig{Parallelism: 1, Monitor: seconds(600)} }))
		s.awaitServing("v1", 1)
		s.image("v2")
		s.awaitServing("v2", 1)
		s.reportRestarts(s.serving()[0], 1, api.TaskStateRunning)
		s.awaitStatus(api.UpdateStatus_PAUSED)
	})
}
