// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/healthcheck"
	"satld/internal/condition"
)

// longStartAfter is when a task that has not passed its probe yet says that its image allows a long start.
// Clients show that as an error.
const longStartAfter = 5 * time.Second

// Condition returns the task's condition, and its Status.Err in a state that is not final. The channel is closed
// when they may have changed.
func (c *controller) Condition(state api.TaskState) (cond condition.Condition, text string, changed <-chan struct{}) {
	changed, cond.Health = c.progressed.Next(), condition.Pending
	if ctr, ok := c.executor.registry.byID(c.id); ok {
		var rec Record
		rec, changed = ctr.watch()
		if cond = c.executor.backends.condition(rec); cond.Holds&condition.Canary != 0 || c.standby.Load() && state == api.TaskStateRunning {
			c.standby.Store(true)
			cond.Holds |= condition.Canary
		}
		switch {
		case state == api.TaskStateRunning:
			text = rec.StatusErr(cond)
		case state == api.TaskStateStarting && rec.State.Live() && !cond.Passed():
			if long := healthcheck.LongStart(c.task(), rec.Probing()); long != "" && time.Since(rec.Started) >= longStartAfter {
				cond.StartLimit, text = rec.Probing().StartTimeout, long
			}
			text = cmp.Or(cond.Explain(""), text)
		}
	}
	if w := c.waiting.Load(); w != nil {
		cond.Cause, text = w.cause, w.text
	}
	return cond, text, changed
}

// waitFor records what the task waits for, or nil.
func (c *controller) waitFor(w *wait) {
	if c.waiting.Swap(w) == w {
		return
	}
	c.progressed.Notify()
	if ctr, ok := c.executor.registry.byID(c.id); ok {
		ctr.changed.Notify()
	}
}

// TaskStatus returns the status that this node would give the task, once it has started.
func (s Snapshot) TaskStatus() api.TaskStatus {
	status := api.TaskStatus{State: api.TaskStateRunning, Err: s.NotServing}
	switch c := s.Condition; {
	case c.Stop >= condition.Ended:
		status.State, status.Err, status.Timestamp = api.TaskStateFailed, s.ended, ptypes.MustTimestampProto(s.Finished)
		status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{ContainerID: s.ID, ExitCode: int32(s.ExitCode)}}
		if s.ended == "" {
			status.State = api.TaskStateCompleted
		}
	case !c.Passed():
		status.State, status.Err = api.TaskStateStarting, ""
	}
	s.Condition.Put(&status)
	return status
}
