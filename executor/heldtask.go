// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail"
)

// A backup tool stops the container of a Compose service, copies its volume, and starts it again. Meanwhile the node holds
// the task: as in a pause, it stays RUNNING for the leader, and so gets no successor. That needs no leader.
// The node also holds the tasks that the leader suspends for `satl compose stop`: see suspendedtask.go.

// assignmentWait is how long a start waits until a new daemon has got the task, which may have a successor by now.
const assignmentWait = 30 * time.Second

// mayHold reports whether the container's task would outlast a client's stop. The caller holds the lock.
func (c *Container) mayHold() bool {
	// Earlier clients give only the ID, and their deploys remove the mark, also from a task that is held.
	ofCompose := c.rec.OfCompose || c.rec.Replica.IsGiven() || c.rec.Held
	if !ofCompose || c.rec.TaskID == "" || c.rec.OneOff || c.rec.Discarded {
		return false
	}
	if c.task == nil { // this daemon has yet to get it
		return true
	}
	t := c.task()
	return t.DesiredState <= api.TaskStateRunning && !traits.TaskLifetime(t).IsJob() // a deploy waits for the end of that
}

// holdable is mayHold for a caller without the lock.
func (c *Container) holdable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mayHold()
}

// hold keeps the task of a container that a client is about to stop from ending with it.
func (s *supervisor) hold(c *Container) {
	c.mu.Lock()
	held := c.rec.State.Up() && c.mayHold()
	if held && !c.rec.Held {
		c.rec.Held, c.rec.Suspended = true, false
	}
	c.mu.Unlock()
	if held {
		s.records.saveAsync(c) // the disk may be full
	}
}

// endHold lets a held task end. The next daemon must know that too, because it gets no ended task.
func (s *supervisor) endHold(c *Container) {
	if c.record().Held {
		s.records.updateAsync(c, func(r *Record) { r.Held = false })
	}
}

// awaitHeldStop waits for the end of a client's stop. A tool whose stop has timed out may start the container next, and
// the answer "already started" would leave it stopped.
func (c *Container) awaitHeldStop(ctx context.Context) error {
	c.mu.Lock()
	stopping, done, stuck := c.rec.Held && c.rec.State.Live(), c.done, c.stuck
	c.mu.Unlock()
	if !stopping {
		return nil
	}
	select {
	case <-done:
		return nil
	case <-stuck:
		return errStuck(c)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// startHeld starts the container of a held task again.
func (s *supervisor) startHeld(ctx context.Context, c *Container) error {
	t, files, err := c.awaitRerun(ctx)
	if err != nil {
		return err
	}
	if err := s.volumes.claimChanged(ctx, c); err != nil { // later, only the writes of the new run may count
		return err
	}
	if err := c.acquire(ctx); err != nil {
		return err
	}
	defer c.release()
	switch rec := c.record(); {
	case rec.State.Up():
		return nil
	case !rec.Waits() || !c.holdable():
		return errReplaced(rec)
	case taskstate.Suspended(c.assignment().Annotations.Labels):
		return fault.Conflict("container %s belongs to service %s, which is stopped: start that with `satl compose start`", rec.Name, rec.ServiceName)
	case s.shuttingDown():
		return errShuttingDown
	}
	if err := s.networkSetup.restore(ctx, t.Networks); err != nil {
		return err
	}
	return s.startAcquired(ctx, c, files)
}

// awaitRerun waits for what another run of a task needs: its assignment, its secrets and configs, and the network of its last run.
func (c *Container) awaitRerun(ctx context.Context) (*api.Task, []jail.File, error) {
	for begun := time.Now(); ctx.Err() == nil; {
		c.mu.Lock()
		rec, task, files, delivered, changed := c.rec, c.task, c.files, c.delivered, c.changed.Next()
		c.mu.Unlock()
		switch {
		case rec.Discarded:
			return nil, nil, errReplaced(rec)
		case task == nil && time.Since(begun) >= assignmentWait:
			return nil, nil, fault.Unavailable("cannot start container %s: no manager has sent its task since satld restarted: retry when one answers", rec.Name)
		case task == nil:
			loop.Wait(ctx, changed, assignmentWait-time.Since(begun))
		case delivered != nil && !loop.Closed(delivered):
			loop.Wait(ctx, delivered, restartTimeout)
		default:
			contents, err := files(ctx)
			return task(), contents, err
		}
	}
	return nil, nil, fmt.Errorf("wait for the network of container %s: %w", c.record().Name, ctx.Err())
}
