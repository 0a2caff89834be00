// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"testing"
	"time"

	"satld/api/satl"
	"satld/internal/model/condition"
)

var (
	timesOut   = &satl.Problem{Kind: satl.ProbeFails, Cause: "times out"}
	overloaded = &satl.Problem{Kind: satl.Overloaded, Cause: "overloaded"}
)

// overload lasts 2 minutes, and shows as such after 10 s.
func (r *rig) overload() {
	r.web.LastFailure = timesOut
	r.set(satl.Degraded, 1, timesOut)
	r.pass(10 * time.Second)
	r.web.Problem = overloaded
	r.pass(110 * time.Second)
}

func (r *rig) stayHealthy(d time.Duration) {
	r.set(satl.Healthy, 1, nil)
	r.pass(d)
}

func TestFreezeAfterAnOverload(t *testing.T) {
	for pause, start := range map[time.Duration]string{0: "2m0s", 3 * time.Minute: "5m0s", time.Hour: "1h2m0s"} {
		for _, successorFirst := range []bool{false, true} {
			r := newRig(t)
			r.overload()
			r.stayHealthy(pause)
			r.set(satl.Down, 0, timesOut)
			r.pass(30 * time.Second)
			r.elect()
			if r.set(satl.Healthy, 1, nil); successorFirst {
				r.pass(10 * time.Second)
			}
			r.crash(condition.Condition{Cause: condition.Unhealthy})
			r.pass(time.Minute)
			r.expect("0s+2m0s web was degraded: times out: overloaded", start+"+30s web crashed, and was down for 30s: times out")
		}
	}
}

func TestOverloadsAndTheirKillsAreOneIncident(t *testing.T) {
	r := newRig(t)
	r.overload()
	r.stayHealthy(time.Minute)
	r.overload()
	r.web.Problem = timesOut
	for _, overload := range []condition.Overload{condition.ProbeTimesOut, condition.NoOverload} {
		r.crash(condition.Condition{Cause: condition.Unhealthy, Overload: overload})
		r.pass(30 * time.Second)
	}
	r.stayHealthy(time.Minute)
	r.expect("0s+5m0s web crashed 2 times: times out: overloaded")
}
