// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"

	"satld/executor/internal/record"
	"satld/internal/loop"
)

func errStuck(c *Container) error {
	return fmt.Errorf("container %s still running %s after SIGKILL", record.ShortID(c.id), killTimeout)
}

// abandon gives up on a stop. It fails a task that SIGKILL has not ended, for example because it waits for a dead file
// server, so that it is replaced. Its container stays supervised and out of traffic, and the
// runtime keeps trying to delete it.
func (s *supervisor) abandon(c *Container) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rec := c.rec
	again := loop.Closed(c.stuck)
	if loop.CloseOnce(c.stuck); again || rec.TaskID == "" {
		return
	}
	s.bg.Go(func() {
		s.bg.retry(s.log.with(rec), "end abandoned task", func(ctx context.Context) error { return s.runtime.Delete(ctx, rec.RuntimeID()) })
	})
}

// abandonedError returns why an abandoned task has failed.
func abandonedError(c *Container) error {
	if reason := c.record().Failure(); reason != "" {
		return fmt.Errorf("%s; %w", reason, errStuck(c))
	}
	return errStuck(c)
}
