// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/container"
)

// Update implements Runtime.
func (m *Manager) Update(ctx context.Context, id string, l Limits) error {
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	if err := m.dir.requireRunning(id); err != nil {
		return err
	}
	if err := m.host.update(ctx, id, l); err != nil {
		return fmt.Errorf("change the limits of container %s: %w", id, err)
	}
	return nil
}

// Usage implements Runtime.
func (m *Manager) Usage(ctx context.Context, id string) (container.StatsResponse, error) {
	if err := checkID(id); err != nil {
		return container.StatsResponse{}, err
	}
	pid, err := m.dir.runningPid(id)
	if err != nil {
		return container.StatsResponse{}, err
	}
	s, err := m.host.usage(ctx, id, pid)
	if err == nil {
		s.Read = time.Now()
		return s, nil
	}
	if rerr := m.dir.requireRunning(id); rerr != nil { // it has just ended
		return container.StatsResponse{}, rerr
	}
	return container.StatsResponse{}, fmt.Errorf("read the usage of container %s: %w", id, err)
}
