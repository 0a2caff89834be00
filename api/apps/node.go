// SPDX-License-Identifier: BSD-2-Clause

package apps

import (
	"context"
	"fmt"
	"time"

	"satld/executor"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/model/condition"
)

// FromNode returns a function for Options.List. It converts the containers that list
// returns, and reads their status files.
func FromNode(list func() []executor.Snapshot) func(context.Context) []Container {
	return func(ctx context.Context) []Container {
		all := list()
		out := make([]Container, 0, len(all))
		for _, s := range all {
			if !s.Standby { // it says nothing about what clients get
				out = append(out, containerOf(ctx, s))
			}
		}
		return out
	}
}

// fileTimeout limits the time to read a status file, including retries while it is
// malformed. Other applications wait meanwhile.
const fileTimeout = 100 * time.Millisecond

// containerOf converts a snapshot to a Container, and reads its status file if it has one.
func containerOf(ctx context.Context, s executor.Snapshot) Container {
	c := Container{
		ID: s.ID, Created: s.Created, Started: s.Started, Running: s.State.Live(), Ended: s.Finished,
		Probed: s.Settings != nil, Stopping: s.TaskID != "" && s.Stopping, FollowsApp: s.FollowsApp,
	}
	if s.Config != nil {
		c.Labels = s.Config.Labels
	}
	if s.Health != nil {
		c.Health = s.Health.Status
		if s.Readiness != nil && c.Health != healthcheck.Unhealthy && s.Readiness.Status != healthcheck.Healthy {
			c.Health = s.Readiness.Status
		}
		onlyAvoided := s.Condition.App.Avoided() && s.Condition.Traffic() == condition.Serves
		if c.Health == healthcheck.Starting && (s.Serving || onlyAvoided) {
			// It passed its probe under an earlier daemon, and still gets traffic. A load
			// balancer must not drop this node because satld was restarted.
			c.Health = healthcheck.Healthy
		}
	}
	if s.TaskID != "" {
		c.Slot = fmt.Sprintf("%s/%d", s.ServiceID, s.Slot)
	}
	if s.State == executor.Created && s.Error != "" { // its start has failed
		c.Ended = s.Created
	}
	if path := c.Labels[LabelFile]; path != "" && c.Running && len(names(c.Labels)) > 0 {
		ctx, cancel := context.WithTimeout(ctx, fileTimeout)
		defer cancel()
		_, c.FileProblem = probe.ReadStatus(ctx, s.Root, path)
	}
	return c
}
