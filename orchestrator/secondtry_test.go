// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
)

// crashesAtStart is the script of a task that exits before it has passed its probe.
func crashesAtStart(t *api.Task) script {
	s := failsAfter(500 * time.Millisecond)(t)
	s.start = -1
	return s
}

func hangsAtStart(t *api.Task) script {
	s := good(t)
	s.start = -1
	return s
}

// withConnections returns the script of tasks that each hold one of some connections until they end. Those that get none follow refused.
func (s *sim) withConnections(connections int, behaves, refused func(*api.Task) script) func(*api.Task) script {
	holders := map[string]bool{}
	connect := func(t *api.Task) script {
		held := slices.DeleteFunc(s.begunTasks(), func(o *api.Task) bool { return !holders[o.ID] || ended(o) })
		if len(held) >= connections {
			return refused(t)
		}
		holders[t.ID] = true
		return behaves(t)
	}
	return func(t *api.Task) script {
		prepares := behaves(t)
		prepares.atStart = connect
		return prepares
	}
}

func (s *sim) expectOnly(image string, replicas int) {
	s.t.Helper()
	live := slices.DeleteFunc(s.tasks(), func(t *api.Task) bool { return !isLive(t) })
	if s.images(image) != replicas || len(live) != replicas {
		s.t.Errorf("want only %d tasks of %s:\n%s", replicas, image, s.dump())
	}
}

func TestFailedWaveIsTriedOneByOne(t *testing.T) {
	for name, refused := range map[string]func(*api.Task) script{"crash": crashesAtStart, "hang": hangsAtStart} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(s *sim) {
				s.keepNoHistory()
				s.establish(presetSpec(12, inWaves), s.withConnections(13, stopsIn(3*time.Second), refused))
				s.image("v2")
				told := false
				s.await(10*time.Minute, "the update ends", func() bool {
					if n := len(s.serving()); n < 12 {
						t.Fatalf("only %d tasks serve:\n%s", n, s.dump())
					}
					if u := s.service().UpdateStatus; u != nil && strings.Contains(u.Message, "one task at a time") {
						told = true
						s.newLeader()
					}
					return s.status() != "UPDATING" && s.status() != "none"
				})
				if s.expectOnly("v2", 12); !told || s.status() != updateCompletes.String() || s.watch.total() > 24+3 {
					t.Errorf("told: %t, %d tasks were created:\n%s", told, s.watch.total(), s.dump())
				}

				s.setScript(accepting)
				s.image("v3")
				if _, most := s.measureRollout(updateCompletes); most != 15 {
					t.Errorf("the next update has up to %d tasks, want full waves", most)
				}
			})
		})
	}
}

func TestFailedWaveOfARollbackIsTriedOneByOne(t *testing.T) {
	for _, automatic := range []bool{true, false} {
		simulate(t, 2, func(s *sim) {
			s.establish(presetSpec(12, inWaves), s.withConnections(13, accepting, crashesAtStart))
			s.image("v2")
			if first := s.awaitNew(1); automatic {
				s.await(time.Minute, "most are new", func() bool { return s.images("v2") > 8 })
				s.reportCondition(first, condition.Condition{Cause: condition.Exited})
			} else {
				s.expectEnd(time.Minute, updateCompletes)
				s.await(time.Minute, "v1 has ended", func() bool { return len(slices.DeleteFunc(s.tasks(), ended)) == 12 })
				s.rollback()
			}
			s.expectEnd(time.Minute, updateRollsBack)
			s.expectOnly("v1", 12)
		})
	}
}

func TestSecondTryOfAnEmptySlotWaitsForItsWave(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(12, inWaves), accepting)
		s.image("v2")
		first := s.awaitNew(1)
		s.await(time.Minute, "most are new", func() bool { return s.images("v2") > 8 })
		s.setScript(func(t *api.Task) script {
			if t.Slot == first.Slot && tallyOf(t).Count == 0 {
				return crashesAtStart(t)
			}
			slow := stopsIn(3 * time.Second)(t)
			slow.start = 10 * time.Second
			return slow
		})
		s.reportCondition(first, condition.Condition{Cause: condition.Exited})
		s.await(time.Minute, "the second try starts", func() bool {
			return slices.ContainsFunc(s.begunTasks(), func(t *api.Task) bool { return t.Slot == first.Slot && tallyOf(t).Count == 1 })
		})
		if n := len(slices.DeleteFunc(s.begunTasks(), ended)); n != 12 {
			t.Errorf("%d tasks have a process:\n%s", n, s.dump())
		}
		s.expectEnd(5*time.Minute, updateRollsBack)
	})
}

func TestBadReleaseIsNotTriedForLong(t *testing.T) {
	onlyFirstWorks := func() func(*api.Task) script {
		started := 0
		return func(t *api.Task) script {
			if started++; started == 1 {
				return accepting(t)
			}
			return crashesAtStart(t)
		}
	}
	diesAfterProof := func(t *api.Task) script {
		s := accepting(t)
		s.lives, s.err = presetWindow+2*time.Second, "task: non-zero exit (1)"
		return s
	}
	ownSize := func(spec *api.ServiceSpec) { spec.Update.Parallelism = 3 }
	noRestart := func(spec *api.ServiceSpec) { spec.Task.Restart.Condition = api.RestartOnNone }
	const firstWave = presetWindow + 2*time.Second
	for name, c := range map[string]struct {
		replicas uint64
		change   func(*api.ServiceSpec)
		release  func(*api.Task) script
		within   time.Duration
		retried  bool
	}{
		"its first task fails":  {12, nil, crashesAtStart, time.Second, false},
		"a proven task fails":   {12, nil, diesAfterProof, presetWindow + 4*time.Second, false},
		"all later tasks fail":  {12, nil, onlyFirstWorks(), firstWave + 2*time.Second, true},
		"waves of one task":     {4, nil, onlyFirstWorks(), firstWave + time.Second, false},
		"a chosen parallelism":  {12, ownSize, onlyFirstWorks(), time.Second, false},
		"no restart is allowed": {12, noRestart, onlyFirstWorks(), firstWave, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(s *sim) {
				s.keepNoHistory()
				s.establish(presetSpec(c.replicas, inWaves, c.change), byImage(map[string]func(*api.Task) script{"v1": accepting, "v2": c.release}))
				s.image("v2")
				retried := false
				s.await(c.within, "the rollback begins", func() bool {
					u := s.service().UpdateStatus
					retried = retried || u != nil && strings.Contains(u.Message, "one task at a time")
					return strings.HasPrefix(s.status(), "ROLLBACK")
				})
				if retried != c.retried {
					t.Errorf("tried again: %t", retried)
				}
				s.expectEnd(time.Minute, updateRollsBack)
				s.expectOnly("v1", int(c.replicas))
			})
		})
	}
}

func TestSecondTryUsesTheRestartBudget(t *testing.T) {
	oneAttempt := func(spec *api.ServiceSpec) {
		spec.Task.Restart.MaxAttempts, spec.Update.FailureAction = 1, api.UpdateConfig_PAUSE
	}
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(8, inWaves, oneAttempt), accepting)
		s.image("v2")
		s.awaitNew(1)
		s.setScript(crashesAtStart)
		s.expectEnd(time.Minute, api.UpdateStatus_PAUSED)
		time.Sleep(time.Minute)
		if made := s.watch.made(2); made != 3 {
			t.Errorf("slot 2 had %d tasks, want the old one and two tries:\n%s", made, s.dump())
		}
	})
}
