// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/internal/host/cpuwait"
	"satld/internal/model/resources"
	"satld/jail/internal/oci"
)

// Update implements Runtime.
func (m *Manager) Update(ctx context.Context, id string, l resources.Limits) error {
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	if err := m.dir.RequireRunning(id); err != nil {
		return err
	}
	if err := m.host.Update(ctx, id, l); err != nil {
		return fmt.Errorf("change the limits of container %s: %w", id, err)
	}
	return nil
}

// Usage implements Runtime.
func (m *Manager) Usage(ctx context.Context, id string) (container.StatsResponse, error) {
	if err := oci.CheckID(id); err != nil {
		return container.StatsResponse{}, err
	}
	pid, err := m.dir.RunningPid(id)
	if err != nil {
		return container.StatsResponse{}, err
	}
	s, err := m.host.Usage(ctx, id, pid)
	if err == nil {
		s.Read = time.Now()
		return s, nil
	}
	if rerr := m.dir.RequireRunning(id); rerr != nil { // it has just ended
		return container.StatsResponse{}, rerr
	}
	return container.StatsResponse{}, fmt.Errorf("read the usage of container %s: %w", id, err)
}

// CPUWait returns how long a container has run, and has waited for a CPU. It starts no process.
func (m *Manager) CPUWait(id string) (cpuwait.Sample, error) {
	if err := oci.CheckID(id); err != nil {
		return cpuwait.Sample{}, err
	}
	pid, err := m.dir.RunningPid(id)
	if err != nil {
		return cpuwait.Sample{}, err
	}
	return cpuWait(pid)
}

// FreeMemory returns how many bytes further containers could use beside a running one, without swap space.
func (m *Manager) FreeMemory(id string) (uint64, error) {
	if err := oci.CheckID(id); err != nil {
		return 0, err
	}
	pid, err := m.dir.RunningPid(id)
	if err != nil {
		return 0, err
	}
	return freeMemory(pid)
}
