// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"math"

	"satld/internal/model/resources"
	"satld/internal/model/taskstate"
)

// measureCapacity finds condition.Condition.Capacity for a task of a wave. It goes to the leader with the report that
// the task is READY, so it costs no write of its own.
func (c *controller) measureCapacity(ctx context.Context) {
	own := taskstate.Of(c.task()).Rollout
	if own.Pace != taskstate.InWave {
		return
	}
	var running []*Container
	for _, ctr := range c.executor.registry.all() {
		if rec := ctr.record(); rec.ServiceID == c.task().ServiceID && rec.TaskID != "" && rec.State.Live() {
			running = append(running, ctr)
		}
	}
	free, known := c.freeMemory(running) // first, or a task that ends meanwhile would count twice
	if !known {
		return
	}
	ctx, cancel := context.WithTimeout(resources.WithoutNetworks(ctx), sampleTimeout)
	defer cancel()
	var old, others []uint64
	for _, ctr := range running {
		rec, task := ctr.record(), ctr.assignment()
		usage, err := c.executor.runtime.Usage(ctx, rec.RuntimeID())
		if err != nil {
			c.executor.log.with(rec).Debug("cannot read the memory of task", "err", err) // it may have just ended
			continue
		}
		isNew := task != nil && taskstate.Of(task).Rollout.ID == own.ID
		if held := resources.HeldMemory(usage.MemoryStats); isNew || rec.Phase.Stops() {
			others = append(others, held)
		} else {
			old = append(old, held)
		}
	}
	c.capacity.Store(capacityFor(free, old, others))
}

// freeMemory returns the bytes that are free beside some containers.
func (c *controller) freeMemory(running []*Container) (free uint64, known bool) {
	for _, ctr := range running {
		free, err := c.executor.runtime.FreeMemory(ctr.record().RuntimeID())
		if err == nil {
			return free, true
		}
		c.log().Debug("cannot read the free memory", "err", err) // the container may have just ended
	}
	return 0, false
}

// capacityFor returns for how many tasks a node has memory, or 0 if no old task tells their size. old has the bytes of
// each old task, and others has those of the tasks that are new or stopping, which count as full-grown.
//
// For example, 8 old tasks use 100 MB on average, a new one uses 30 MB so far, and 340 MB are free. The new one will take
// 70 MB more. Each further task counts as 125 MB, because a start may have a peak. So 2 more fit, and the capacity is 11.
func capacityFor(free uint64, old, others []uint64) int64 {
	var total uint64
	for _, held := range old {
		total += held
	}
	if total == 0 {
		return 0
	}
	size := max(total/uint64(len(old)), 1)
	for _, held := range others {
		growth := size - min(size, held)
		free -= min(free, growth)
	}
	further := min(free/(size+size/4), math.MaxInt16)
	return int64(len(old)+len(others)) + int64(further) //nolint:gosec // it is limited
}
