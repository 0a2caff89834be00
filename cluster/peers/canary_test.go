// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"testing"

	"satld/swarmspec"
)

func TestJudgeCanaries(t *testing.T) {
	for _, c := range []struct {
		name         string
		stored       swarmspec.CanaryTraffic
		reported     State
		serving, fit bool
	}{
		{"RUNNING before its report", swarmspec.CanaryStandby, "", false, true},
		{"healthy", swarmspec.CanaryStandby, Standby, false, true},
		{"withdrawn", swarmspec.CanaryStandby, Out, false, false},
		{"served by an earlier release", swarmspec.CanaryStandby, Serving, false, true},
		{"unhealthy on an earlier release", swarmspec.CanaryStandby, Unhealthy, false, false},
		{"promoted before its node knows", swarmspec.NoCanary, Standby, true, false},
		{"promoted while withdrawn", swarmspec.NoCanary, Out, false, false},
		{"with a share", swarmspec.CanaryShares, Serving, true, false},
	} {
		canary, report := task("a", "t", true), Report{Boot: "b", Seq: 1}
		c.stored.Mark(&canary.Backend)
		if c.reported != "" {
			report.Tasks = map[string]State{"t": c.reported}
		}
		if b, _ := beside(t, DefaultSettings(), Peer{ID: "a"}, Observation{}.Receive(report), canary); b.Serving != c.serving || b.Fit != c.fit || b.Unhealthy {
			t.Errorf("%s: %+v", c.name, b)
		}
	}
}
