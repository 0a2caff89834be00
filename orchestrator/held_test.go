// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/reason"
	"satld/internal/model/rolloutstate"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

func (s *sim) stopContainer(t *api.Task) { s.reportMessage(t, reason.ContainerStopped.String()) }

func TestDrainWaitsForHeldTaskWithData(t *testing.T) {
	for name, c := range map[string]struct {
		change       func(*api.ServiceSpec)
		start, waits bool
	}{
		"until its start":    {withVolume, true, false},
		"until the deadline": {withVolume, false, true},
		"not without data":   {func(*api.ServiceSpec) {}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulateDrain(t, 1, c.change, func(s *sim) {
				task := s.serving()[0]
				s.stopContainer(task)
				s.drain("n1")
				if c.start {
					s.awaitReport("its container was stopped")
					s.reportMessage(task, "")
				}
				if took := s.awaitEmpty(); (took >= view.DefaultDrainDeadline) != c.waits {
					s.t.Errorf("the drain took %v", took)
				}
			})
		})
	}
}

func TestHeldTaskPausesItsUpdate(t *testing.T) {
	rollsBack := func(spec *api.ServiceSpec) {
		withVolume(spec)
		spec.Update.FailureAction, spec.Update.Order = api.UpdateConfig_ROLLBACK, api.UpdateConfig_STOP_FIRST
	}
	simulateDrain(t, 1, rollsBack, func(s *sim) {
		s.image("v2")
		s.awaitServing("v2", 1)
		held := s.serving()[0]
		s.stopContainer(held)
		s.await(2*task.WithdrawnLimit, "the update is paused", func() bool { return rolloutstate.Of(s.service().UpdateStatus).Phase == rolloutstate.Paused })
		time.Sleep(time.Hour)
		if left := s.serving(); len(left) != 1 || left[0].ID != held.ID {
			s.t.Fatal("another task has started")
		}
	})
}

func TestHeldMemberIsNotPresent(t *testing.T) {
	simulateMembers(t, simSpec(0, withMembers), func(s *sim) {
		s.stopContainer(s.member(1))
		s.store.View(func(tx store.ReadTx) {
			snap := snapshot.New(view.Of(tx, s.service().ID, ""), time.Now())
			for _, sl := range snap.Slots {
				if sl.IsPresent() == (sl.Number == 1) {
					s.t.Errorf("member %d is present: %t", sl.Number, sl.IsPresent())
				}
			}
		})
	})
}
