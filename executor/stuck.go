// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"

	"satld/internal/loop"
)

func errStuck(c *Container) error {
	return fmt.Errorf("container %s still running %s after SIGKILL", shortID(c.id), killTimeout)
}

// abandon fails a task that SIGKILL has not ended, for example because it waits for a dead file
// server, so that it is replaced. Its container stays supervised and out of traffic, and the
// runtime keeps trying to delete it.
func (s *supervisor) abandon(c *Container) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rec := c.rec
	if rec.TaskID == "" || loop.Closed(c.stuck) {
		return
	}
	close(c.stuck)
	s.bg.Go(func() {
		s.bg.retry(s.log.with(rec), "end abandoned task", func(ctx context.Context) error { return s.runtime.Delete(ctx, rec.runtimeID()) })
	})
}

// abandoned returns a channel that abandon closes.
func (c *Container) abandoned() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stuck
}

// abandonedError returns why an abandoned task has failed.
func abandonedError(c *Container) error {
	if reason := c.record().failure(); reason != "" {
		return fmt.Errorf("%s; %w", reason, errStuck(c))
	}
	return errStuck(c)
}
