// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// Well reports whether a status is that of a task which serves without a problem.
func Well(s api.TaskStatus) bool {
	c := Of(&api.Task{Status: s})
	troubled := c.Overload != NoOverload || c.FileLimit > 0 || c.App.FileProblem != "" || c.Advisory.Lacks() || c.Ports != nil && !c.Ports.Some
	return s.State == api.TaskStateRunning && c.Traffic() == Serves && !troubled
}

// WithWellSince returns a status with another Condition.WellSince.
func WithWellSince(s api.TaskStatus, at time.Time) api.TaskStatus {
	if c := Of(&api.Task{Status: s}); In(&s) && !c.WellSince.Equal(at) {
		c.WellSince = at.UTC()
		c.Put(&s)
	}
	return s
}
