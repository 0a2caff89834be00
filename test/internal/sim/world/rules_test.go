// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"testing"
	"time"

	"satld/jail"
	"satld/test/internal/schedule"
)

func TestDrainExcusesOnlyCrashesOnItsNode(t *testing.T) {
	drain := nodeSpec{drained: time.Now(), deadline: time.Minute}
	for _, tc := range []struct {
		name           string
		crashed, other nodeSpec
		broken         bool
	}{
		{name: "no drain", broken: true},
		{name: "drain of another node", other: drain, broken: true},
		{name: "drain of the node with the crashes", crashed: drain},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newService(schedule.Default.With(schedule.Setting{Field: schedule.Attempts, Value: 1}))
			s.changed = time.Now().Add(-time.Minute)
			machines := s.w.machines
			machines[0].spec, machines[1].spec = tc.crashed, tc.other
			for range 2 {
				s.addProcess(machines[0]).exit = jail.Exit{Code: 1, At: time.Now()}
			}
			s.checkBudget(s.addProcess(machines[2]))
			if s.w.failed != tc.broken {
				t.Errorf("the rule is broken: %v, want %v", s.w.failed, tc.broken)
			}
		})
	}
}

func TestScaleDownThatWasNeverRead(t *testing.T) {
	replicas := func(n int) schedule.Setting { return schedule.Setting{Field: schedule.Replicas, Value: n} }
	for _, refused := range []bool{false, true} {
		s := newService(schedule.Default.With(replicas(3), schedule.Setting{Field: schedule.Volume, Value: schedule.NamedVolume}))
		p := s.addProcess(s.w.machines[0])
		p.slot, p.surplus = 2, true
		takeBack := s.announce(schedule.Step{Op: schedule.Scale, Settings: []schedule.Setting{replicas(1)}})
		if refused {
			takeBack()
		}
		if s.checkRemovedSlot(p); s.w.failed != refused {
			t.Errorf("refused: %t; the rule is broken: %t", refused, s.w.failed)
		}
	}
}
