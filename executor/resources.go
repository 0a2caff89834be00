// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"fmt"
	"reflect"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/go-units"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/spec"
	"satld/internal/host/platform"
	"satld/internal/model/condition"
	"satld/internal/util/fault"
)

// UpdateResources changes the limits of a container, at once if it is running. Zero values keep
// what there is.
func (a *containerAPI) UpdateResources(ctx context.Context, ref string, change container.Resources) error {
	c, err := a.acquire(ctx, ref)
	if err != nil {
		return err
	}
	defer c.release()
	rec := c.record()
	host := *rec.HostConfig // snapshots refer to the old one
	if host.Resources, err = spec.UpdatedResources(host.Resources, change); err != nil {
		return fault.Conflict("Cannot update container %s: %v", c.id, err)
	}
	if l := spec.Limits(host.Resources); rec.State.Live() && !reflect.DeepEqual(l, spec.Limits(rec.HostConfig.Resources)) {
		if err := a.runtime.Update(ctx, rec.RuntimeID(), l); err != nil {
			return err
		}
	}
	if err := a.records.update(c, func(r *Record) { r.HostConfig = &host }); err != nil {
		return err
	}
	a.events.publish(c.record(), dockerevents.ActionUpdate)
	return nil
}

// Stats returns what a running container uses, in the form of Docker's API. The error is a
// conflict if it is not running.
func (a *containerAPI) Stats(ctx context.Context, ref string) (container.StatsResponse, error) {
	c, err := a.findLive(ref)
	if err != nil {
		return container.StatsResponse{}, err
	}
	rec := c.record()
	s, err := a.runtime.Usage(ctx, rec.RuntimeID())
	if err != nil {
		return s, err
	}
	// Without a limit, the container can use all memory of this machine.
	memory := uint64(max(0, platform.TotalMemory()))
	s.MemoryStats.Limit = cmp.Or(s.MemoryStats.Limit, uint64(max(0, rec.HostConfig.Memory)))
	if limit := s.MemoryStats.Limit; limit == 0 || limit > memory && memory > 0 {
		s.MemoryStats.Limit = memory
	}
	if rec.Host {
		s.Networks = nil // the counters of the host
	}
	return s, nil
}

// updateLimits applies the limits of a task's spec, which may change while the task runs. A task that cannot get
// them keeps the old ones and says so in its status. The leader then replaces it in a rollout.
func (e *taskExecutor) updateLimits(ctx context.Context, c *Container, t *api.Task) {
	rec := c.record()
	if !rec.State.Live() && rec.State != Created || rec.Phase.Stops() {
		return
	}
	host := *rec.HostConfig // snapshots refer to the old one
	spec.SetTaskLimits(&host.Resources, t)
	if reflect.DeepEqual(host.Resources, rec.HostConfig.Resources) {
		if rec.LimitsRefused != "" {
			c.change(func(r *Record) { r.LimitsRefused = "" })
		}
		return
	}
	if rec.State == Created { // it starts with them
		e.records.updateAsync(c, func(r *Record) { r.HostConfig = &host })
		return
	}
	err := e.checkUsage(ctx, rec, host.Resources)
	if err == nil {
		err = e.runtime.Update(ctx, rec.RuntimeID(), spec.ChangedLimits(rec.HostConfig.Resources, host.Resources))
	}
	log := e.log.with(rec)
	if err != nil {
		if ctx.Err() == nil { // otherwise the next daemon tries again
			log.Warn("cannot change the limits of a running task", "err", err)
			c.change(func(r *Record) { r.LimitsRefused = condition.TextLimitsRefused + err.Error() })
		}
		return
	}
	log.Info("limits of task changed", "memory_bytes", host.Memory, "cpus", fmt.Sprint(float64(host.NanoCPUs)/1e9))
	if err := e.records.update(c, func(r *Record) { r.HostConfig, r.LimitsRefused = &host, "" }); err != nil {
		log.Warn("cannot save container record", "err", err)
	}
}

// maxUsagePercent is how much of a lower limit a running task may use. All tasks of a service get a limit at
// the same time, so each needs room to grow.
const maxUsagePercent = 80

// checkUsage returns an error if a task uses too much for a lower limit. cgroup v2 and rctl would kill it.
func (e *taskExecutor) checkUsage(ctx context.Context, rec Record, to container.Resources) error {
	old, next := spec.Limits(rec.HostConfig.Resources), spec.Limits(to)
	lower := func(from, to int64) bool { return to > 0 && (from <= 0 || to < from) }
	lessMemory, fewerPids := lower(old.MemoryBytes, next.MemoryBytes), lower(old.Pids, next.Pids)
	if !lessMemory && !fewerPids {
		return nil
	}
	s, err := e.runtime.Usage(ctx, rec.RuntimeID())
	if cerrdefs.IsNotImplemented(err) { // such a system enforces no limits either
		return nil
	}
	if err != nil {
		return fmt.Errorf("measure the task's usage: %w", err)
	}
	exceeds := func(used uint64, limit int64) bool { return float64(used) > float64(limit)*maxUsagePercent/100 }
	// As in `docker stats`, cached files that are not in use do not count. The first name is that of cgroup v1.
	m := s.MemoryStats
	memory := m.Usage - min(m.Usage, cmp.Or(m.Stats["total_inactive_file"], m.Stats["inactive_file"]))
	switch {
	case lessMemory && exceeds(memory, next.MemoryBytes):
		return fmt.Errorf("the task uses %s of memory, over %d%% of %s", units.BytesSize(float64(memory)), maxUsagePercent, units.BytesSize(float64(next.MemoryBytes)))
	case fewerPids && exceeds(s.PidsStats.Current, next.Pids):
		return fmt.Errorf("the task has %d processes, over %d%% of %d", s.PidsStats.Current, maxUsagePercent, next.Pids)
	}
	return nil
}
