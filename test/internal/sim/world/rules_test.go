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
