// SPDX-License-Identifier: BSD-2-Clause

package history

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/executor"
	"satld/internal/model/resources"
	"satld/internal/util/loop"
)

// statsTimeout keeps a container that hangs from delaying the others for long.
const statsTimeout = 5 * time.Second

// Containers are the containers of this node.
type Containers interface {
	List() []executor.Snapshot
	Stats(ctx context.Context, nameOrID string) (container.StatsResponse, error)
}

// Run measures this node's tasks when a step begins, and drops what is an hour old, until ctx ends.
func (r *Recorder) Run(ctx context.Context, containers Containers, log *slog.Logger) error {
	m := meter{containers: containers}
	failures := 0 // in a row. One alone is mostly a process that was just exiting.
	for loop.Sleep(ctx, time.Until(time.Now().Truncate(Step).Add(Step))) {
		used, err := m.measure(ctx)
		if failures++; err == nil {
			failures = 0
		}
		if failures == 2 && ctx.Err() == nil {
			log.Warn("cannot measure CPU and memory of tasks", "err", err)
		}
		r.record(used)
	}
	return nil
}

// record adds the usage of the services that have containers here. It forgets the others when their last
// sample expires: a worker cannot tell a service that was removed from one that has moved.
func (r *Recorder) record(used map[string]Sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	step := stepOf(time.Now())
	for id, u := range used {
		if u.Tasks > 0 {
			x := r.service(id).sample(step)
			x.Tasks, x.CPU, x.Memory = u.Tasks, u.CPU, u.Memory
		}
	}
	for id, s := range r.services {
		s.expire(step)
		if _, here := used[id]; !here && len(s.samples) == 0 {
			delete(r.services, id)
		}
	}
}

// meter turns the CPU times of containers into rates.
type meter struct {
	containers Containers
	last       map[string]reading // by container ID
}

type reading struct {
	at  time.Time
	cpu uint64 // nanoseconds
}

// measure returns the usage of each service that has containers here, by ID, and the first error. It
// measures one task at a time.
func (m *meter) measure(ctx context.Context) (used map[string]Sample, first error) {
	used = make(map[string]Sample)
	readings := make(map[string]reading)
	for _, c := range m.containers.List() {
		if c.ServiceID == "" {
			continue
		}
		u := used[c.ServiceID]
		if c.State.Live() {
			stats, err := m.stats(ctx, c.ID)
			switch {
			case err == nil:
				now := reading{time.Now(), stats.CPUStats.CPUUsage.TotalUsage}
				readings[c.ID] = now
				u.Tasks++
				u.CPU += cores(m.last[c.ID], now, c.Started)
				u.Memory += workingSet(stats.MemoryStats)
			case !errdefs.IsConflict(err) && !errdefs.IsNotFound(err): // else it has just ended
				first = cmp.Or(first, err)
			}
		}
		used[c.ServiceID] = u
	}
	m.last = readings
	return used, first
}

func (m *meter) stats(ctx context.Context, id string) (container.StatsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	return m.containers.Stats(resources.WithoutNetworks(ctx), id)
}

// cores returns a task's mean use of CPUs since the reading before, which may be zero. The time of a new
// task is spread over a whole step, so that the burst of its start does not pass for its usual load.
func cores(before, now reading, started time.Time) float32 {
	elapsed := now.at.Sub(before.at)
	if before.at.IsZero() {
		elapsed = max(now.at.Sub(started), Step)
	}
	return float32(now.cpu-min(before.cpu, now.cpu)) / float32(elapsed)
}

// workingSet returns the memory in use without the inactive page cache, as `docker stats` does.
func workingSet(m container.MemoryStats) uint64 {
	return m.Usage - min(m.Usage, cmp.Or(m.Stats["total_inactive_file"], m.Stats["inactive_file"]))
}
