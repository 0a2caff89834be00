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
	case h.Evidence.Readiness && h.starting() && h.Evidence.Failing():
		return fmt.Sprintf("starting (not ready yet, last %s)", h.Evidence.ProbeSequence[len(h.Evidence.ProbeSequence)-1].Result)
	case h.Status != Starting:
		return h.Status.String()
	case len(h.Log) == 0:
		return "starting (health: not probed yet)"
	case h.Excused:
		return "starting (health: failures not counted, a required service is or was down)"
	case !h.StartBound.IsZero():
		return fmt.Sprintf("starting (health: not passed yet, last %s)", h.Evidence.ProbeSequence[len(h.Evidence.ProbeSequence)-1].Result)
	case h.FailingStreak == 0:
		return "starting (health: failures not counted, inside the start period)"
	}
	return fmt.Sprintf("starting (health: %s probes failed)", words.Tally(h.FailingStreak, retries))
}

// Reason explains on one line of ASCII why the container is unhealthy, for
// Status.Err:
//
//	unhealthy: 3/3 probes failed, last exit code 1: connection refused
//
// It is Health.ReplaceReason if that is set.
func (t Transition) Reason() string {
	if t.Health.ReplaceReason != "" {
		return t.Health.ReplaceReason
	}
	if t.Streak == 0 && t.Health.starting() { // its waiver was revoked
		return fmt.Sprintf("%v: no probe has passed, %s", t.To, words.LastProbe(t.Last))
	}
	probes := "probes"
	if t.Readiness {
		probes = "readiness probes"
	}
	return fmt.Sprintf("%v: %s %s failed, %s", t.To, words.Tally(t.Streak, t.Retries), probes, words.LastProbe(t.Last))
}
