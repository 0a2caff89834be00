// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"fmt"

	"satld/internal/fault"
	"satld/jail/internal/oci"
)

// freezeTries is how often a freeze is attempted. The freezer of cgroup v1 can miss a process
// that is being forked. runc then soon stops trying and thaws the container.
const freezeTries = 5

// Pause implements Runtime. It kills probes in progress first, because frozen processes cannot
// be killed. If it fails, it thaws what a killed runc has frozen.
func (m *Manager) Pause(ctx context.Context, id string) error {
	if err := oci.CheckID(id); err != nil {
		return err
	}
	argv := m.driver.Pause(id)
	if argv == nil {
		return fault.NotSupported("pausing containers is not supported: FreeBSD cannot freeze a jail")
	}
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	if err := m.dir.RequireRunning(id); err != nil || m.host.Frozen(id) {
		return err
	}
	// When the container is frozen, the guard detects that itself.
	defer m.guard.refuse(id, errPaused(id))()
	if err := m.probes.abort(ctx, id); err != nil {
		return fmt.Errorf("pause container %s: %w", id, err)
	}
	for try := 1; ; try++ {
		if err = oci.RunOrDie(ctx, argv); err == nil {
			return nil
		}
		err = errors.Join(err, m.host.Thaw(id))
		if try == freezeTries || ctx.Err() != nil || m.dir.RequireRunning(id) != nil {
			return fmt.Errorf("pause container %s: %w", id, err)
		}
	}
}

// Resume implements Runtime. It does not use runc, which refuses to resume a container whose
// freeze was interrupted, or waits for its end.
func (m *Manager) Resume(ctx context.Context, id string) error {
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	if err := m.dir.RequireRunning(id); err != nil {
		return err
	}
	if err := m.host.Thaw(id); err != nil {
		return fmt.Errorf("resume container %s: %w", id, err)
	}
	return nil
}
