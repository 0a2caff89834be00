// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"reflect"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/platform"
	"satld/internal/reason"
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

// updateLimits applies the limits of a task's spec, which may change while the task runs. cgroup v1 refuses a
// memory limit below what the task uses, whereas cgroup v2 and rctl kill the task. It is then stopped and fails, so
// that its successor gets the limit. After other errors the old limits stay, and the next update or start of the
// daemon tries again.
func (e *taskExecutor) updateLimits(ctx context.Context, c *Container, t *api.Task) {
	rec := c.record()
	host := *rec.HostConfig // snapshots refer to the old one
	setTaskLimits(&host.Resources, t)
	if !rec.State.Live() || rec.Phase.stops() || reflect.DeepEqual(host.Resources, rec.HostConfig.Resources) {
		return
	}
	err := e.runtime.Update(ctx, rec.runtimeID(), changedLimits(rec.HostConfig.Resources, host.Resources))
	lower := host.Memory > 0 && (rec.HostConfig.Memory == 0 || host.Memory < rec.HostConfig.Memory)
	if err != nil && lower && ctx.Err() == nil && c.record().State.Live() {
		e.log.with(rec).Warn("cannot lower the memory limit of a running task: stopping", "err", err)
		e.records.updateAsync(c, func(r *Record) { r.beginStop(r.plannedStop(), reason.MemoryRefused.String()+err.Error()) })
		e.bg.Go(func() { e.supervisor.resumeStop(c) })
		return
	}
	if err == nil {
		err = e.records.update(c, func(r *Record) { r.HostConfig = &host })
	}
	if err != nil {
		e.log.with(rec).Error("cannot change the limits of a running task", "err", err)
		return
	}
	e.log.with(rec).Info("limits of task changed", "memory_bytes", host.Memory, "cpus", fmt.Sprint(float64(host.NanoCPUs)/1e9))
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
