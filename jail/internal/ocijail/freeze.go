// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/util/loop"
	"satld/jail/internal/thaw"
)

const (
	// frozenFile marks a paused jail, so that the shim and the next daemon can thaw it.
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
		if err := thaw.SignalAll(pids, syscall.SIGSTOP); err != nil {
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

// ThawSteps implements oci.Host.
func (h *freebsdHost) ThawSteps(id string) (thaw.Steps, error) {
	return thaw.Steps{Jail: thaw.Jail{Name: id, Mark: h.dir.File(id, frozenFile)}}, nil
}
