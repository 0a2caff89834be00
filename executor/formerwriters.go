// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"slices"

	"satld/executor/internal/mounts"
	"satld/executor/internal/record"
	"satld/internal/loop"
)

// awaitFormerWriters waits until formerWriter finds none.
func (c *controller) awaitFormerWriters(ctx context.Context, r Record) error {
	defer c.waitFor(nil)
	for ctx.Err() == nil {
		writer, data := c.executor.registry.formerWriter(r)
		if writer == nil {
			break
		}
		c.waitFor(&wait{text: fmt.Sprintf("waiting for container %s of an earlier task to stop, which uses %s", record.ShortID(writer.id), data)})
		_, done := writer.run()
		loop.Wait(ctx, done, -1)
	}
	return ctx.Err()
}

// formerWriter returns the container that uses a volume or a writable bind mount of a task, if that is a predecessor that the leader cannot
// know: one of a removed service with the same name, or from before this node left its cluster and joined again.
func (reg *registry) formerWriter(r Record) (writer *Container, data string) {
	volumes, sources := r.Volumes(), mounts.WritableSources(r.Mounts)
	if len(volumes)+len(sources) == 0 {
		return nil, ""
	}
	for _, c := range reg.all() {
		o := c.record()
		former := o.ServiceName == r.ServiceName && (o.ServiceID != r.ServiceID || o.NodeID != r.NodeID)
		if !former || !o.State.Live() {
			continue
		}
		for _, own := range volumes {
			if slices.ContainsFunc(o.Volumes(), func(m MountPoint) bool { return m.Name == own.Name }) {
				return c, "volume " + own.Name
			}
		}
		for _, source := range mounts.WritableSources(o.Mounts) {
			if slices.Contains(sources, source) {
				return c, source
			}
		}
	}
	return nil, ""
}
