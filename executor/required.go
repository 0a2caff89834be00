// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"math"
	"time"

	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// See docs/reference/health/required-services.md.
const (
	// requiredInterval is the time between two looks at the services that a task requires.
	requiredInterval = 500 * time.Millisecond
	// localLag and remoteLag are how long it takes to learn that a task on this node, or on another one, was
	// withdrawn. Without a manager, nodes ask each other every 5 s.
	localLag  = time.Second
	remoteLag = 6 * time.Second
)

// Outage is a required service that excuses the failures of a task.
type Outage = condition.Outage

// requirements returns what the container's probe must know of the services that it requires.
func (c *Container) requirements() taskhealth.Requirements {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.required
}

// requiredView is the state of the services that a task requires.
type requiredView struct {
	down      string        // the first one without a serving task
	back      string        // the last one to serve again
	backAt    time.Time     // when it did; zero if this daemon saw no outage
	unknown   bool          // one may have none, but this daemon has yet to learn of all tasks
	detection time.Duration // the longest time until one that hangs is withdrawn
}

func viewRequired(table Traffic, r Record) (v requiredView) {
	for _, name := range r.Required() {
		name = swarmspec.InStack(r.Stack, name, table.HasService)
		switch a := table.Availability(name, ""); {
		case a.Serves():
			if v.detection = max(v.detection, a.Detection); a.Back.After(v.backAt) {
				v.back, v.backAt = name, a.Back
			}
		case !a.Complete:
			v.unknown = true
		case v.down == "":
			v.down = name
		}
	}
	return v
}

// checkRequired brings a task's Outage and its requirements up to date, and returns what it saw. live has the
// settings of its liveness probe.
func (s *supervisor) checkRequired(c *Container, live healthcheck.Settings) requiredView {
	rec, q, now := c.record(), c.requirements(), time.Now()
	table := s.backends.traffic
	v, outage := viewRequired(table, rec), rec.Outage
	switch {
	case v.down != "":
		outage, q.ExcusedUntil = Outage{Service: v.down}, now.Add(healthcheck.RequiredGrace)
	case now.Sub(v.backAt) < healthcheck.RequiredGrace: // perhaps before this task started
		outage, q.ExcusedUntil = Outage{Service: v.back, Over: true}, v.backAt.Add(healthcheck.RequiredGrace)
	case outage.Service == "":
	case v.unknown || q.ExcusedUntil.IsZero(): // an earlier daemon saw it
		q.ExcusedUntil = now.Add(healthcheck.RequiredGrace)
	case now.Before(q.ExcusedUntil):
		outage.Over = true
	default:
		outage = Outage{}
	}
	siblings, lag := table.Availability(rec.ServiceName, c.id), remoteLag
	if siblings.Local > 0 {
		lag = localLag
	}
	switch {
	case len(rec.Required()) == 0: // the label was removed
		outage, q = Outage{}, taskhealth.Requirements{}
	case v.unknown:
		q.Patience = math.MaxInt64
	default:
		q.Patience = healthcheck.Patience(live, v.detection, siblings.Serves(), lag)
	}
	c.mu.Lock()
	c.required = q
	c.mu.Unlock()
	if outage != rec.Outage {
		s.records.updateAsync(c, func(r *Record) { r.Outage = outage })
		if v.down != "" {
			s.log.with(rec).Warn("required service is down", "required", v.down)
		} else if outage.Over {
			s.log.with(rec).Info("required service is back", "required", outage.Service)
		}
	}
	return v
}

// awaitOutage delays the report of a task that has crashed, because it may have noticed the end of a required
// service before this node did.
func (s *supervisor) awaitOutage(ctx context.Context, c *Container) {
	for begun := time.Now(); ; {
		limit := localLag
		if s.checkRequired(c, healthcheck.Settings{}).unknown {
			limit = remoteLag
		}
		if c.record().Outage.Service != "" || time.Since(begun) >= limit || !loop.Sleep(ctx, requiredInterval) {
			return
		}
	}
}
