// SPDX-License-Identifier: BSD-2-Clause

package task

import (
	"math"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/restart"
	"satld/swarmspec"
)

// Limits of a start. See docs/reference/health/rollouts.md.
const (
	// PendingLimit bounds how long a task waits for a node or for a port, once the reason is known.
	PendingLimit = time.Minute
	// PrepareLimit bounds pulling the image and creating the container. It starts
	// again each time the node reports that the image is still arriving.
	PrepareLimit = 10 * time.Minute
	// StartLimit bounds the start itself, without the time that its probe needs.
	StartLimit = time.Minute
	// WithdrawnLimit bounds how long a task that once passed its probe may be
	// withdrawn because it is unhealthy. Most tasks are replaced earlier, but
	// satl.health.action=unroute turns replacement off. It also bounds the wait
	// for a new task whose container a client has stopped.
	WithdrawnLimit = 10 * time.Minute
)

// StartBound returns how long a task may be STARTING: the longest time until
// its first pass, plus the time to set up the container and its probes.
func StartBound(t *api.Task) time.Duration {
	p, err := healthcheck.Resolve(healthcheck.SpecOf(t))
	if err != nil {
		return StartLimit // the API refuses invalid settings
	}
	limit := StartLimit + max(p.StartTimeout, healthcheck.ReportedStart(t))
	if p.GatesRunning && len(swarmspec.RequiredBy(t)) > 0 {
		limit += healthcheck.MaxPatience // a required service may hang unnoticed for so long
	}
	return limit
}

// stopSlack is how long a stop may take in addition to its long waits: for the
// announcement to other nodes, the withdrawal, the kill and the reports.
const stopSlack = time.Minute

// StopBound returns the longest that others wait for a task that was told to
// stop. Any task may be in a pool, that of its service's virtual IP.
func StopBound(t *api.Task) time.Duration {
	drain, _, _ := healthcheck.Drain(t.ServiceAnnotations.Labels) // the API refuses invalid labels
	return plus(plus(UnhealthyStopBound(t), healthcheck.PoolWait), drain)
}

// UnhealthyStopBound returns the longest stop of an unhealthy task, which is not drained.
func UnhealthyStopBound(t *api.Task) time.Duration {
	grace := 10 * time.Second
	if c := t.Spec.GetContainer(); c != nil {
		if g := c.StopGracePeriod; g.GetSeconds() < 0 || g.GetNanos() < 0 { // it never ends
			return math.MaxInt64
		}
		grace = restart.Duration(c.StopGracePeriod, grace)
	}
	return plus(stopSlack, grace)
}

// plus adds two durations that are not negative, without overflow.
func plus(a, b time.Duration) time.Duration { return a + min(b, math.MaxInt64-a) }
