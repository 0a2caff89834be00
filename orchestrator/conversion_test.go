// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
)

var (
	crashAfterWrite = condition.Condition{Cause: condition.Exited}
	crashUntouched  = condition.Condition{Cause: condition.Exited, Untouched: true}
)

// pausedByWrite returns when version 2 of a service with data has written, and has crashed twice.
func (s *sim) pausedByWrite() {
	first := s.beginRelease(presetSpec(1, withData))
	s.reportCondition(first, crashAfterWrite)
	s.reportCondition(s.awaitNew(1), crashUntouched)
	s.expectEnd(30*time.Second, api.UpdateStatus_PAUSED)
}

func TestLaterUpdateReturnsToNoOlderProgram(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.pausedByWrite()
		s.image("v3")
		for range 2 {
			s.await(time.Minute, "v3 serves", func() bool { return len(s.servingOf("v3")) == 1 })
			s.reportCondition(s.servingOf("v3")[0], crashUntouched)
		}
		s.expectEnd(30*time.Second, api.UpdateStatus_PAUSED)
	})
}

func TestPauseStartsNoOlderProgram(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.pausedByWrite()
		s.awaitNew(1)
		s.scaleTo(0)
		s.await(time.Minute, "no task serves", func() bool { return len(s.serving()) == 0 })
		time.Sleep(time.Minute)
		s.scaleTo(1)
		s.awaitNew(1)
	})
}

// The other replica of a web application with uploads still runs the old version on the same files.
func TestRollbackBesideTheOldProgram(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.reportCondition(s.beginRelease(presetSpec(2, withData)), crashAfterWrite)
		s.reportCondition(s.awaitNew(1), crashAfterWrite)
		s.expectEnd(time.Minute, updateRollsBack)
	})
}
