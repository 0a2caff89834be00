// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"fmt"
	"reflect"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-units"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/condition"
	"satld/internal/platform"
	"satld/jail"
)

// setTaskLimits sets the limits of a task's spec.
func setTaskLimits(r *container.Resources, t *api.Task) {
	r.Memory, r.MemorySwap, r.NanoCPUs, r.PidsLimit = 0, 0, 0, nil
	if c := t.Spec.GetContainer(); c != nil && c.PidsLimit > 0 {
		r.PidsLimit = &c.PidsLimit
	}
	if t.Spec.Resources != nil && t.Spec.Resources.Limits != nil {
		r.Memory, r.NanoCPUs = t.Spec.Resources.Limits.MemoryBytes, t.Spec.Resources.Limits.NanoCPUs
		limitSwap(r)
	}
}

// updateLimits applies the limits of a task's spec, which may change while the task runs. A task that cannot get
// them keeps the old ones and says so in its status. The leader then replaces it in a rollout.
func (e *taskExecutor) updateLimits(ctx context.Context, c *Container, t *api.Task) {
	rec := c.record()
	if !rec.State.Live() && rec.State != Created || rec.Phase.Stops() {
		return
	}
	host := *rec.HostConfig // snapshots refer to the old one
	setTaskLimits(&host.Resources, t)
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
		err = e.runtime.Update(ctx, rec.RuntimeID(), changedLimits(rec.HostConfig.Resources, host.Resources))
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
	old, next := limits(rec.HostConfig.Resources), limits(to)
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

// changedLimits returns the new limits for the runtime. On Linux, zero would leave an old one in place.
func changedLimits(from, to container.Resources) jail.Limits {
	l := limits(to)
	if platform.OS != "linux" {
		return l
	}
	if from.Memory > 0 && to.Memory == 0 {
		l.MemoryBytes, l.MemorySwap = -1, -1
	}
	if from.NanoCPUs > 0 && to.NanoCPUs == 0 {
		l.CPUQuota = -1
	}
	if from.PidsLimit != nil && to.PidsLimit == nil {
		l.Pids = -1
	}
	return l
}
