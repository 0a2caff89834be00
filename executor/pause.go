// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/internal/util/fault"
)

// Pause freezes a container. Until Unpause it gets no traffic and is not probed.
func (a *containerAPI) Pause(ctx context.Context, ref string) error {
	c, err := a.findLive(ref)
	if err != nil {
		return err
	}
	if err := c.acquire(ctx); err != nil {
		return err
	}
	defer c.release()
	if c.record().State == Paused {
		return fault.Conflict("container %s is already paused", c.record().Name)
	}
	a.probes.monitor.Pause(c.id)
	if err := c.advance(Paused, nil); err != nil { // it has ended in the meantime
		return fault.Conflict("%v", err)
	}
	a.backends.update(ctx, c) // first: the kernel accepts connections for a frozen process, which never answers
	if err := a.runtime.Pause(ctx, c.runtimeID()); err != nil {
		return errors.Join(err, a.resumed(c))
	}
	if err := a.records.save(c); err != nil { // the next daemon would resume it
		return errors.Join(err, a.runtime.Resume(context.WithoutCancel(ctx), c.runtimeID()), a.resumed(c))
	}
	a.events.publish(c.record(), dockerevents.ActionPause)
	return nil
}

// Unpause resumes a paused container, and returns it to traffic if it was healthy before.
func (a *containerAPI) Unpause(ctx context.Context, ref string) error {
	c, err := a.findLive(ref)
	if err != nil {
		return err
	}
	if err := c.acquire(ctx); err != nil {
		return err
	}
	defer c.release()
	if c.record().State != Paused {
		return fault.Conflict("container %s is not paused", c.record().Name)
	}
	if err := a.runtime.Resume(ctx, c.runtimeID()); err != nil {
		return err
	}
	a.events.publish(c.record(), dockerevents.ActionUnPause)
	return a.resumed(c)
}

// resumed records that a paused container runs again.
func (a *containerAPI) resumed(c *Container) error {
	a.probes.monitor.Resume(c.id)
	c.change(func(r *Record) {
		if r.State == Paused { // it may have ended in the meantime
			r.State = Running
		}
		r.Frozen = false
	})
	a.backends.update(context.WithoutCancel(a.bg.ctx), c)
	return a.records.save(c)
}
