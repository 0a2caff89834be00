// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"time"

	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor/internal/record"
	"satld/executor/internal/stop"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail"
)

const (
	// restartTimeout bounds one start by a restart policy.
	restartTimeout = 2 * time.Minute
	// neededTimeout is how long such a start waits for the containers that it needs, as in Docker.
	neededTimeout = 5 * time.Second
	// restartsAtATime limits such starts, of which a new daemon may have hundreds.
	restartsAtATime = 8
)

// restartWhenDue starts a container again when its restart is due. It retries a failed start, and
// ends when the container runs or is not to be restarted any more. During a shutdown it leaves that to the next daemon.
func (s *supervisor) restartWhenDue(c *Container) {
	for s.bg.ctx.Err() == nil && !s.shuttingDown() {
		rec, changed := c.watch()
		if rec.State != Restarting || rec.TaskID != "" && !s.awaitTurn(c) {
			return
		}
		if rest := remaining(rec.RestartAt, record.MaxRestartDelay); rest > 0 {
			loop.Wait(s.bg.ctx, changed, rest)
			continue
		}
		s.awaitNeeded(rec)
		select {
		case s.restarts <- struct{}{}:
			err := s.bg.bounded(restartTimeout, func(ctx context.Context) error { return s.restart(ctx, c) })
			<-s.restarts
			if err == nil { // if it has ended again, another call takes care of that
				return
			}
			s.log.with(rec).Warn("cannot restart container", "err", err, "restart_in", c.record().RestartDelay.String())
		case <-s.bg.ctx.Done():
		}
	}
}

// restart makes one attempt to start a container that waits for its restart. A command that cannot
// run counts as a run that ended at once. Other failures are not the container's, such as a network
// that does not exist yet: they use up no retries.
func (s *supervisor) restart(ctx context.Context, c *Container) error {
	if err := c.acquire(ctx); err != nil {
		return err
	}
	defer c.release()
	if rec := c.record(); rec.State != Restarting || s.shuttingDown() {
		return nil
	} else if rec.ManuallyStopped {
		return s.endRestarts(c)
	}
	var files []jail.File
	var err error
	c.mu.Lock()
	get := c.files
	c.mu.Unlock()
	if get != nil {
		files, err = get(ctx)
	}
	if err == nil {
		err = s.startAcquired(ctx, c, files)
	}
	if err == nil || s.bg.ctx.Err() != nil { // the next daemon continues
		return err
	}
	again := true
	c.change(func(r *Record) {
		if errors.As(err, new(*jail.StartError)) {
			r.Alone.Own = r.Alone.Next
			again = r.PlanRestart(0, false, time.Now()) || r.PlanAlone(time.Now())
		} else {
			r.DelayRestart(time.Now())
		}
	})
	if !again {
		return errors.Join(err, s.endRestarts(c))
	}
	s.records.saveAsync(c)
	return err
}

// awaitNeeded waits for a limited time until the containers that r needs have been restarted.
func (s *supervisor) awaitNeeded(r Record) {
	ctx, cancel := context.WithTimeout(s.bg.ctx, neededTimeout)
	defer cancel()
	for _, ref := range r.Needs() {
		needed, err := s.registry.find(ref)
		for err == nil && needed.id != r.ID && ctx.Err() == nil {
			comes, changed := needed.willRestart()
			if !comes {
				break
			}
			loop.Wait(ctx, changed, neededTimeout)
		}
	}
}

// willRestart reports whether the container waits for its restart, or its end has yet to be handled:
// after a restart of the machine its record says that it runs, but it has no process. The channel is
// closed when its record changes.
func (c *Container) willRestart() (bool, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rec.State == Restarting || c.rec.State.Live() && c.pid == 0, c.changed.Next()
}

// stopForClient stops a container because a client asked for it, so that its restart policy does not
// start it again.
func (s *supervisor) stopForClient(ctx context.Context, c *Container, o stop.Order) error {
	waiting, err := s.cancelRestart(ctx, c, true)
	if err != nil {
		return err
	}
	if waiting {
		s.events.publish(c.record(), dockerevents.ActionStop)
		return nil
	}
	return s.stop(ctx, c, o)
}

// cancelRestart keeps a container from being restarted, now or, if always is true, at the end of its
// current run. It returns false if the container does not wait for a restart.
func (s *supervisor) cancelRestart(ctx context.Context, c *Container, always bool) (waiting bool, err error) {
	if c.keepStopped(always) != Restarting {
		return false, nil
	}
	if err := c.acquire(ctx); err != nil { // wait for a start in progress
		return false, err
	}
	defer c.release()
	if c.record().State != Restarting {
		return false, nil
	}
	return true, s.endRestarts(c)
}

// endRestarts records that a container that waits for its restart will not start again. The caller
// has acquired it.
func (s *supervisor) endRestarts(c *Container) error {
	err := s.records.advance(c, Exited, nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rec.TaskID != "" { // a failed attempt has begun a run
		loop.CloseOnce(c.done)
	}
	loop.CloseOnce(c.began) // for clients that wait for the next run or its end
	c.renewBegan()
	return err
}

// keepStopped records that the restart policy must not start the container again: not now or, if
// always is true, not at the end of its current run. It returns the container's state.
func (c *Container) keepStopped(always bool) State {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rec.State == Restarting || always && c.rec.State.Live() && c.rec.TaskID == "" {
		c.rec.ManuallyStopped = true
		c.changed.Notify()
	}
	return c.rec.State
}

// SetRestartPolicy changes the restart policy of a container of `run`.
func (a *containerAPI) SetRestartPolicy(_ context.Context, ref string, p container.RestartPolicy) error {
	c, err := a.registry.find(ref)
	if err != nil {
		return err
	}
	rec := c.record()
	switch {
	case rec.TaskID != "":
		return fault.Conflict("Cannot update container %s: its restart policy is that of service %s", rec.ID, rec.ServiceName)
	case rec.State == Removing || rec.State == Dead:
		return fault.Conflict("Cannot update container %s: container is marked for removal and cannot be \"update\"", rec.ID)
	case rec.HostConfig.AutoRemove && !p.IsNone():
		return fault.Conflict("Cannot update container %s: Restart policy cannot be updated because AutoRemove is enabled for the container", rec.ID)
	}
	err = a.records.update(c, func(r *Record) {
		host := *r.HostConfig // others may read the old one
		host.RestartPolicy = p
		r.HostConfig = &host
	})
	if err != nil {
		return err
	}
	a.events.publish(c.record(), dockerevents.ActionUpdate)
	return nil
}

// lastingFailure is how long an unhealthy task waits for a leader. It may recover meanwhile, and a restart cannot be undone.
const lastingFailure = 30 * time.Second

// restartable reports whether this node has what it needs to restart a task.
func (c *Container) restartable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rec.Alone.Policy != nil && !c.rec.Discarded && !c.rec.Held && (!c.rec.Alone.HasFiles || c.files != nil)
}

// awaitTurn waits until a task's restart is due, and the network of its last run is free. It returns false if a
// leader answers first: the task has then failed, and gets a successor as usual.
func (s *supervisor) awaitTurn(c *Container) bool {
	for s.bg.ctx.Err() == nil {
		led := s.askLeader(s.bg.ctx, "", false).err == nil
		c.mu.Lock()
		rec, delivered := c.rec, c.delivered
		c.mu.Unlock()
		if led || rec.State != Restarting || !c.restartable() {
			if _, err := s.cancelRestart(s.bg.ctx, c, false); err != nil && s.bg.ctx.Err() == nil {
				s.log.with(rec).Error("cannot cancel the restart of task", "err", err)
			}
			return false
		}
		rest := time.Until(rec.RestartAt)
		if delivered != nil && !loop.Closed(delivered) {
			rest = permissionInterval
		}
		if rest <= 0 {
			s.log.with(rec).Warn("no leader: restarting task on this node", "restarts", rec.Alone.Next.Count)
			return true
		}
		loop.Sleep(s.bg.ctx, min(rest, permissionInterval))
	}
	return false
}
