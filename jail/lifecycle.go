// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/containerd/errdefs"

	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// Start implements Runtime.
func (m *Manager) Start(ctx context.Context, id string) (time.Time, error) {
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return time.Time{}, err
	}
	defer unlock()
	if err := m.dir.Exists(id); err != nil {
		return time.Time{}, err
	}
	req := m.driver.Start(id)
	req.Timeout = oci.RuntimeLimit
	var at time.Time
	err = m.shim.retry(ctx, func() (err error) {
		at, err = m.shim.holder(ctx, id).Start(ctx, id, req)
		return err
	})
	switch {
	case err == nil:
		return at, nil
	case shim.IsKind(err, shim.KindNotFound), shim.IsKind(err, shim.KindEnded):
		if started, ok, rerr := m.dir.ReadStarted(id); ok && rerr == nil {
			return started.At, nil
		}
		return time.Time{}, &StartError{ExitCode: 128, Text: "container " + id + " ended before it was started"}
	default:
		return time.Time{}, fmt.Errorf("start container %s: %w", id, err)
	}
}

// Running implements Runtime.
func (m *Manager) Running(_ context.Context, id string) (pid int, running bool, err error) {
	if err := oci.CheckID(id); err != nil {
		return 0, false, err
	}
	return m.dir.Running(id)
}

// Pids implements Runtime.
func (m *Manager) Pids(ctx context.Context, id string) ([]int, error) {
	if err := oci.CheckID(id); err != nil {
		return nil, err
	}
	_, live, err := m.dir.Live(id)
	if err != nil {
		return nil, err
	}
	if !live {
		return nil, oci.NotRunning(id)
	}
	pids, err := m.host.Pids(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("list processes of container %s: %w", id, err)
	}
	return pids, nil
}

// List implements Runtime. It includes containers that are partly created or
// partly deleted.
func (m *Manager) List(context.Context) ([]string, error) {
	var ids []string
	for _, dir := range []string{m.dir.Runtime(), m.dir.Containers()} {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("list containers: %w", err)
		}
		for _, e := range entries {
			id := e.Name()
			if oci.CheckID(id) != nil || dir == m.dir.Containers() && m.deleted(id) {
				continue
			}
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// deleted reports whether a container was completely deleted. Its exit is then recorded, and
// the bundle's config, which is removed last, is gone.
func (m *Manager) deleted(id string) bool {
	if _, err := os.Lstat(m.dir.File(id, oci.ConfigFile)); err == nil {
		return false
	}
	_, ended, _ := m.dir.ReadExit(id)
	return ended
}

// Kill implements Runtime.
func (m *Manager) Kill(ctx context.Context, id string, sig int) error {
	if err := oci.CheckID(id); err != nil {
		return err
	}
	init, live, err := m.dir.Live(id)
	if errors.Is(err, shim.ErrDamaged) {
		if init, live = m.recoverInit(ctx, id); live {
			err = nil
		}
	}
	if err != nil || !live {
		return err
	}
	if err := signalInit(init, sig); err != nil {
		return fmt.Errorf("send signal %d to container %s: %w", sig, id, err)
	}
	return nil
}

// recoverInit finds the first process of a container if the record of that process is damaged.
// It uses the pid that the runtime wrote, if that belongs to the container.
func (m *Manager) recoverInit(ctx context.Context, id string) (shim.Init, bool) {
	pid, err := shim.ReadPid(m.dir.File(id, oci.PidFile))
	if err != nil {
		return shim.Init{}, false
	}
	ticks, err := shim.StartTicks(pid)
	if err != nil {
		return shim.Init{}, false
	}
	pids, err := m.host.Pids(ctx, id)
	return shim.Init{Pid: pid, Ticks: ticks}, err == nil && slices.Contains(pids, pid)
}

// Delete implements Runtime.
func (m *Manager) Delete(ctx context.Context, id string) error {
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	return m.remove(ctx, id)
}

// remove ends a container and removes everything except its log and exit status. It can be
// repeated after a failure or a crash at any step.
func (m *Manager) remove(ctx context.Context, id string) error {
	// A create that an earlier daemon requested may still be running.
	if err := m.shim.tellAll(ctx, id, (*shim.Client).AwaitCreate); err != nil {
		return fmt.Errorf("delete container %s: %w", id, err)
	}
	defer m.guard.refuse(id, oci.NotRunning(id))()
	if err := m.probes.abort(ctx, id); err != nil {
		return fmt.Errorf("end probes of container %s: %w", id, err)
	}
	if err := m.killInit(ctx, id); err != nil {
		return err
	}
	if err := m.host.CleanUp(ctx, id); err != nil {
		return err
	}
	m.probes.runner.Forget(id)
	if err := m.shim.tellAll(ctx, id, (*shim.Client).Forget); err != nil {
		return fmt.Errorf("delete container %s: %w", id, err)
	}
	if err := m.dir.Exists(id); err != nil {
		return nil
	}
	// On a full disk, removing these files makes space for the exit record.
	if err := m.removeFiles(id, oci.PidFile, oci.ErrorFile, "stdin", "stdout", "stderr", "console.sock"); err != nil {
		return err
	}
	// If the exit status was lost, this ends calls of Wait.
	if err := m.dir.WriteExit(id, shim.Exit{Code: -1, At: time.Now()}); err != nil {
		return fmt.Errorf("delete container %s: %w", id, err)
	}
	m.changes.notify(id)
	// The config is removed last: while it exists, List returns the container.
	return m.removeFiles(id, oci.ConfigFile)
}

// killInit kills a container's first process and waits for its exit to be recorded.
func (m *Manager) killInit(ctx context.Context, id string) error {
	init, live, err := m.dir.Live(id)
	damaged := errors.Is(err, shim.ErrDamaged)
	if damaged {
		init, live = m.recoverInit(ctx, id)
	} else if err != nil && !errdefs.IsNotFound(err) {
		return err
	}
	if !live {
		return nil
	}
	if err := m.thaw(id); err != nil {
		m.log.Warn("cannot thaw container before killing it", "container", id, "err", err)
	}
	if err := signalInit(init, int(syscall.SIGKILL)); err != nil {
		return fmt.Errorf("kill container %s: %w", id, err)
	}
	if damaged { // the shim may not hold the container, and then records no exit
		return nil
	}
	if err := m.exits.awaitRecord(ctx, id, init); err != nil {
		return fmt.Errorf("kill container %s: %w", id, err)
	}
	return nil
}

func (m *Manager) removeFiles(id string, names ...string) error {
	for _, name := range names {
		if err := os.Remove(m.dir.File(id, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("delete container %s: %w", id, err)
		}
	}
	return nil
}

// Forget implements Runtime.
func (m *Manager) Forget(ctx context.Context, id string) error {
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	if _, live, err := m.dir.Live(id); err == nil && live {
		return fmt.Errorf("cannot forget container %s: it must be deleted first", id)
	}
	return m.forget(id)
}

func (m *Manager) forget(id string) error {
	if err := m.dir.Remove(id); err != nil {
		return fmt.Errorf("forget container %s: %w", id, err)
	}
	m.changes.notify(id)
	return nil
}

// clear deletes and forgets a container.
func (m *Manager) clear(ctx context.Context, id string) error {
	if err := m.remove(ctx, id); err != nil {
		return err
	}
	return m.forget(id)
}
