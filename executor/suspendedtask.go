// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"satld/internal/model/taskstate"
)

// followSuspension holds the container of a task that the leader has suspended, and starts it again when the task resumes.
// The agent calls Start or Wait again after each update of the task, and so does the agent of a new daemon.
func (c *controller) followSuspension(ctx context.Context, ctr *Container) error {
	s := c.executor.supervisor
	if taskstate.Suspended(c.task().Annotations.Labels) {
		if err := s.suspend(ctx, ctr); err != nil {
			return interrupted(ctx, fmt.Errorf("stop container: %w", err))
		}
		return nil
	}
	if rec := ctr.record(); !rec.Held || !rec.Suspended {
		return nil
	}
	err := ctr.awaitHeldStop(ctx)
	if err == nil {
		err = s.startHeld(ctx, ctr)
	}
	if errors.Is(err, errShuttingDown) {
		<-ctx.Done() // the leader replaces the task, or the next daemon starts it
	}
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	c.log().Warn("cannot start task again", "err", err)
	s.endHold(ctr)
	return fmt.Errorf("start container: %w", err)
}

// suspend holds a task, and stops its container as any planned stop does. It also holds one whose container has just ended.
func (s *supervisor) suspend(ctx context.Context, c *Container) error {
	if err := c.acquire(ctx); err != nil { // a start in progress would end the hold
		return err
	}
	if rec := c.record(); !rec.Held || !rec.Suspended {
		s.records.updateAsync(c, func(r *Record) { r.Held, r.Suspended = true, true }) // the disk may be full
	}
	c.release()
	return s.stopForClient(ctx, c, c.override.Load().apply(plannedStop(c.record()), time.Now()))
}
