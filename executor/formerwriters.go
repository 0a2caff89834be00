// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
)

// writerPoll is how soon a task notices that it need not wait for a writer that has not ended.
const writerPoll = 250 * time.Millisecond

// awaitFormerWriters waits until formerWriter finds none.
func (c *controller) awaitFormerWriters(ctx context.Context, r Record) error {
	defer c.waitFor(nil)
	for ctx.Err() == nil {
		writer, data := c.executor.registry.formerWriter(ctx, r)
		if writer == nil {
			break
		}
		c.waitFor(&wait{text: fmt.Sprintf("waiting for container %s of an earlier task to stop, which uses %s", record.ShortID(writer.id), data)})
		_, done := writer.run()
		loop.Wait(ctx, done, writerPoll)
	}
	return ctx.Err()
}

// formerWriter returns a container that is leaving, and still writes to the data of a new task.
func (reg *registry) formerWriter(ctx context.Context, r Record) (*Container, traits.Data) {
	if len(r.Mounts) == 0 {
		return nil, traits.Data{}
	}
	all := reg.all()
	own := sync.OnceValue(func() traits.Description { return r.Inspect(ctx) })
	for _, c := range all {
		if !c.precedes(r) {
			continue
		}
		old := c.record()
		for _, data := range old.Inspect(ctx).Data {
			if data.Writable() && own().Writes(data) && !sharedByDesign(ctx, all, r, old, data) {
				return c, data
			}
		}
	}
	return nil, traits.Data{}
}

// precedes reports whether a container's task runs, and is on its way out as a new one starts.
func (c *Container) precedes(next Record) bool {
	starting := c.starting.Load() // before the record, which is live by the time that this is cleared
	old := c.record()
	if old.TaskID == "" || old.ID == next.ID || !old.State.Live() && !starting {
		return false
	}
	if old.ServiceID == next.ServiceID && old.NodeID == next.NodeID {
		// The leader orders the tasks of a service, but may only just have learned of an unnamed volume.
		return old.Replica == next.Replica && slices.ContainsFunc(next.Mounts, MountPoint.Kept)
	}
	if old.ServiceName == next.ServiceName {
		return true // its service was removed, or this node has left its cluster since
	}
	return c.leaving()
}

// leaving reports whether a container's task was told to stop, or is not known to be wanted.
func (c *Container) leaving() bool {
	rec, t := c.record(), c.assignment()
	return rec.Discarded || rec.Phase.Stops() || t == nil || t.DesiredState > api.TaskStateCompleted
}

// sharedByDesign reports whether two services are meant to write to data side by side: they have done so before, or the
// old task has a successor with the same data. So a web server does not wait for a worker that takes minutes to stop.
func sharedByDesign(ctx context.Context, all []*Container, next, old Record, data traits.Data) bool {
	return next.ServiceName != old.ServiceName && slices.ContainsFunc(all, func(c *Container) bool {
		other := c.record()
		overlapped := other.State.Live() || !old.Started.IsZero() && !other.Started.IsZero() && other.Finished.After(old.Started)
		ranBeside := other.ServiceID == next.ServiceID && overlapped
		succeeds := other.ServiceID == old.ServiceID && other.Created.After(old.Created) && !c.leaving()
		return (ranBeside || succeeds) && other.Inspect(ctx).Writes(data)
	})
}
