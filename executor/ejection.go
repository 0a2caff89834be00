// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"time"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/internal/model/condition"
)

// returnInterval is the time between two looks at an ejected task: it can also return by a verdict.
const returnInterval = time.Second

// announceEjection says that a task is ejected, or no longer is. condition.Pick decides that for a task whose checks fail.
func (r *run) announceEjection(rec Record) {
	if rec.Phase.Stops() || !rec.Eject {
		r.ejected = false
		return
	}
	if r.publishing != nil || !r.ejected && rec.Failing == "" {
		return
	}
	// An ejection that a verdict has followed lasts until the task serves.
	ejected := r.backends.choice(rec).Reason == condition.ReasonEjected || r.ejected && rec.Condition(false).Unhealthy()
	switch {
	case ejected == r.ejected:
	case ejected:
		r.log.with(rec).Warn("task ejected from traffic", "reason", rec.Failing)
		r.events.publish(rec, dockerevents.Action("traffic_status: ejected"), "reason", rec.Failing)
	default:
		r.log.with(rec).Info("task no longer ejected")
		r.events.publish(rec, dockerevents.Action("traffic_status: returned"))
	}
	r.ejected = ejected
}
