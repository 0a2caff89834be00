// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"fmt"

	"satld/jail/internal/oci"
)

// freezeTries is how often a freeze is attempted. The freezer of cgroup v1 can miss a process
// that is being forked. runc then soon stops trying and thaws the container.
const freezeTries = 5

// Pause implements Runtime. It kills probes in progress first, because frozen processes cannot
// be killed. If it fails, it thaws what a killed runc has frozen.
func (m *Manager) Pause(ctx context.Context, id string) error {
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
		if err = m.freeze(ctx, id); err == nil {
			return nil
		}
		err = errors.Join(err, m.thaw(id))
		if try == freezeTries || ctx.Err() != nil || m.dir.RequireRunning(id) != nil {
			return fmt.Errorf("pause container %s: %w", id, err)
		}
	}
}

func (m *Manager) freeze(ctx context.Context, id string) error {
	if m.freezer != nil {
		return m.freezer.Freeze(ctx, id)
	}
	return oci.RunOrDie(ctx, m.driver.Pause(id))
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
	if err := m.thaw(id); err != nil {
		return fmt.Errorf("resume container %s: %w", id, err)
	}
	return nil
}

// thaw resumes a container if it is paused or being paused.
func (m *Manager) thaw(id string) error {
	steps, err := m.host.ThawSteps(id)
	return errors.Join(err, steps.Run())
}

// ResumeIfAbandoned makes the shim resume a container if this process ends before it calls cancel. A call before Pause also
// covers a pause that is interrupted.
func (m *Manager) ResumeIfAbandoned(ctx context.Context, id string) (cancel func(), err error) {
	if err := oci.CheckID(id); err != nil {
		return nil, err
	}
	steps, err := m.host.ThawSteps(id)
	if err != nil {
		return nil, err
	}
	// The steps need not be taken by the container's holder, which may be too old for that.
	err = m.shim.retry(ctx, func() (err error) {
		cancel, err = m.shim.ThawIfAbandoned(ctx, id, steps)
		return err
	})
	return cancel, err
}
