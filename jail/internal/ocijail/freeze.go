// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/util/loop"
)

const (
	// frozenFile exists from before the first SIGSTOP until after the last SIGCONT, so that the next daemon can thaw the jail.
	frozenFile = "frozen"
	// freezeLimit bounds the wait for a process that hangs in the kernel, while all others are stopped already.
	freezeLimit = 3 * time.Second
)

// Freeze implements oci.Freezer. FreeBSD has no freezer, so it sends SIGSTOP until no process is left that could fork.
func (h *freebsdHost) Freeze(ctx context.Context, id string) error {
	jid, err := jailID(ctx, id)
	if err != nil {
		return err
	}
	if err := os.WriteFile(h.dir.File(id, frozenFile), nil, 0o600); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, freezeLimit)
	defer cancel()
	var pids []int
	for range loop.Attempts(limited, time.Millisecond, 50*time.Millisecond) {
		if pids, err = bsdsys.Host.Unstopped(ctx, jid); err != nil || len(pids) == 0 {
			return err
		}
		if err := signalAll(pids, syscall.SIGSTOP); err != nil {
			return err
		}
	}
	return fmt.Errorf("processes %v do not stop: %w", pids, limited.Err())
}

// Frozen implements oci.Host.
func (h *freebsdHost) Frozen(id string) bool {
	_, err := os.Stat(h.dir.File(id, frozenFile))
	return err == nil
}

// Thaw implements oci.Host.
func (h *freebsdHost) Thaw(id string) error {
	if !h.Frozen(id) {
		return nil
	}
	pids, err := h.Pids(context.Background(), id)
	if err != nil {
		return err
	}
	slices.Reverse(pids) // children mostly come first then, and their parents do not find them stopped
	if err := signalAll(pids, syscall.SIGCONT); err != nil {
		return err
	}
	return os.Remove(h.dir.File(id, frozenFile))
}

func signalAll(pids []int, signal syscall.Signal) (failures error) {
	for _, pid := range pids {
		if err := syscall.Kill(pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
			failures = errors.Join(failures, fmt.Errorf("send %q to process %d: %w", signal, pid, err))
		}
	}
	return failures
}
