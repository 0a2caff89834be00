// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"fmt"
	"time"

	"satld/internal/util/loop"
	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// exits waits for containers to end. The shim records exit statuses on disk
// and sends a notification for each.
type exits struct {
	dir     oci.StateDir
	shim    *shimLink
	changes *notifier
}

// Without a shim no exit is recorded, so Wait itself checks the first process. It
// returns an error if the process was missing in this many checks in a row.
const (
	missingChecks   = 3
	missingInterval = time.Second
)

// Wait implements Runtime.
func (e *exits) Wait(ctx context.Context, id string) (Exit, error) {
	if err := oci.CheckID(id); err != nil {
		return Exit{}, err
	}
	changes, stop := e.changes.subscribe(id)
	defer stop()
	for missing := 0; ; {
		if exit, ok, err := e.dir.ReadExit(id); ok || err != nil {
			return exit, err
		}
		if err := e.dir.Exists(id); err != nil {
			return Exit{}, err
		}
		init, made, err := e.dir.ReadInit(id)
		if err != nil {
			return Exit{}, err // damaged: the exit may never be recorded
		}
		var recheck <-chan time.Time
		if shimErr, _ := e.shim.holder(ctx, id).Unavailable(); shimErr == nil {
			missing = 0
		} else {
			if made && !oci.Alive(init) {
				if missing++; missing > missingChecks {
					return Exit{}, fmt.Errorf("container %s ended and its exit status is lost: %w", id, shimErr)
				}
			}
			recheck = time.After(missingInterval)
		}
		select {
		case <-changes:
		case <-recheck:
		case <-ctx.Done():
			return Exit{}, ctx.Err()
		}
	}
}

// AwaitGone implements Runtime.
func (e *exits) AwaitGone(ctx context.Context, id string) error {
	if err := oci.CheckID(id); err != nil {
		return err
	}
	changes, stop := e.changes.subscribe(id)
	defer stop()
	for {
		if _, live, err := e.dir.Live(id); err != nil || !live {
			return err
		}
		if !loop.Wait(ctx, changes, -1) {
			return ctx.Err()
		}
	}
}

// awaitRecord waits until the shim has recorded the exit of a killed container. The shim may
// not hold the container, so awaitRecord stops waiting some seconds after the process is gone.
// The shim itself needs less time.
func (e *exits) awaitRecord(ctx context.Context, id string, init shim.Init) error {
	const interval, checks = 50 * time.Millisecond, 100
	changes, stop := e.changes.subscribe(id)
	defer stop()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for missing := 0; ; {
		if _, ok, err := e.dir.ReadExit(id); ok || errors.Is(err, shim.ErrDamaged) {
			return nil
		} else if err != nil {
			return err
		}
		select {
		case <-changes:
		case <-tick.C:
			if !oci.Alive(init) {
				if missing++; missing > checks {
					return nil
				}
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
