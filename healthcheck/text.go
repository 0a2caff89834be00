// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"fmt"

	"satld/healthcheck/internal/words"
)

// String returns the health as the STATUS column of `docker ps` shows it:
// "health: starting", "healthy" or "unhealthy".
func (h Health) String() string {
	if h.Status == Starting {
		return "health: starting"
	}
	return h.Status.String()
}

// Progress describes how a task that has not passed yet is doing:
// "starting (health: 1/3 probes failed)".
func (h Health) Progress(retries int) string {
	switch {
	case h.Evidence.Readiness && h.InStart() && h.Evidence.Failing():
		return fmt.Sprintf("starting (not ready yet, last %s)", h.Evidence.ProbeSequence[len(h.Evidence.ProbeSequence)-1].Result)
	case h.Status != Starting:
		return h.Status.String()
	case len(h.Log) == 0:
		return "starting (health: not probed yet)"
	case h.Excused:
		return "starting (health: failures not counted, a required service is or was down)"
	case !h.Start.Bound.IsZero():
		return fmt.Sprintf("starting (health: not passed yet, last %s)", h.Evidence.ProbeSequence[len(h.Evidence.ProbeSequence)-1].Result)
	case h.Failing.Count == 0:
		return "starting (health: failures not counted, inside the start period)"
	}
	return fmt.Sprintf("starting (health: %s probes failed)", words.Tally(h.Failing.Count, retries))
}
