// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/rolloutstate"
	"satld/orchestrator"
	"satld/swarmspec"
)

// canaries returns the state of the canaries that the service's update waits for, or nil.
func (in *Input) canaries() *satl.Canaries {
	c := orchestrator.CanariesOf(in.Service, in.Tasks, in.Nodes)
	if c == nil {
		return nil
	}
	return &satl.Canaries{Standby: c.Traffic == swarmspec.CanaryStandby, Wanted: c.Wanted, Healthy: c.Healthy, HealthySince: c.HealthySince, PromoteAt: c.PromoteAt}
}

// slots returns the slots of the replicas and, while an update waits for its canaries, those of these. A
// canary does not stand for its slot, whose old task stays.
func (in *Input) slots(apart bool) (replicas, canaries []slot) {
	if !apart {
		return in.slotsOf(slices.Clone(in.Tasks)), nil
	}
	var old, current []*api.Task
	for _, t := range in.Tasks {
		if swarmspec.CanaryOf(t) == swarmspec.NoCanary {
			old = append(old, t)
		} else if !in.outdated(t) {
			current = append(current, t)
		}
	}
	return in.slotsOf(old), in.slotsOf(current)
}

// canaryProgress says what an update with canaries waits for.
func canaryProgress(d satl.Diagnosis, now time.Time) string {
	c := d.Canaries
	subject := fmt.Sprint(c.Wanted, " canaries")
	if c.Wanted == 1 {
		subject = "1 canary"
	}
	if c.Standby {
		subject += " without traffic"
	}
	switch {
	case c.Wanted == 0:
		return "the update is held: its canaries start when the service has replicas again"
	case c.Healthy < c.Wanted:
		return fmt.Sprintf("starting %s: %d healthy", subject, c.Healthy)
	case c.HealthySince.IsZero():
		return subject + ": a probe has just failed"
	}
	text := fmt.Sprintf("%s healthy for %v", subject, max(now.Sub(c.HealthySince), 0).Round(time.Second))
	switch {
	case !c.PromoteAt.IsZero():
		return fmt.Sprintf("%s; automatic promotion in %v", text, max(c.PromoteAt.Sub(now), 0).Round(time.Second))
	case d.Rollout.Decoded().Phase == rolloutstate.AwaitingPromotion:
		return text + "; promote with: satl service promote " + d.Name
	}
	return text
}
