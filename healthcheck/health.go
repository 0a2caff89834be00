// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"time"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

// The statuses of a probe.
const (
	Starting  = taskhealth.Starting
	Healthy   = taskhealth.Healthy
	Unhealthy = taskhealth.Unhealthy
)

// Result is the outcome of one probe.
type Result = probe.Result

// Health is one probe's state with its schedule, as `docker inspect` shows it. It is a value:
// no reader may change what its fields refer to.
type Health struct {
	judge.Probe
	NextProbe time.Time // when the next probe is due; zero while one runs and while paused
	DueSince  time.Time // when the probe became due that waits for a slot or is being started; else zero
	Evidence  Evidence  // for the record of a failed deploy
}

// Late returns for how long a probe has been due without running, or 0 if that is less
// than LateAfter. The verdict on a container with a late probe may be out of date.
func (h Health) Late(now time.Time) time.Duration {
	if late := now.Sub(h.DueSince); !h.DueSince.IsZero() && late >= LateAfter {
		return late
	}
	return 0
}
