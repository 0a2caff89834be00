// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	cerrdefs "github.com/containerd/errdefs"

	"satld/executor/internal/record"
	"satld/executor/internal/stop"
	"satld/jail"
)

// StopUnattended gives the containers in a state directory that no daemon uses their stop signals and grace periods,
// which it shortens to end within limit. Those with data stop last. Purge kills what still runs afterwards.
func StopUnattended(ctx context.Context, stateDir string, rt jail.Runtime, limit time.Duration, log *slog.Logger) error {
	end := time.Now().Add(limit)
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	records, _, _, loadErr := record.LoadAll(filepath.Join(stateDir, "executor"))
	// The runtime knows better than a record, which is saved in the background.
	records = slices.DeleteFunc(records, func(r Record) bool {
		_, running, err := rt.Running(ctx, r.RuntimeID())
		return !running && (err == nil || cerrdefs.IsNotFound(err))
	})
	members := make([]stop.Member, len(records))
	for i, r := range records {
		members[i] = stop.Member{Data: r.Inspect(ctx).Stores(), Grace: r.Grace()}
	}
	errs := make([]error, len(records))
	for waves := stop.Waves(members); len(waves) > 0; waves = waves[1:] {
		share := stop.Share(members, waves, time.Until(end))
		var stopping sync.WaitGroup
		for _, i := range waves[0] {
			r := records[i]
			grace := min(stop.Finite(r.Grace()), share)
			log.Info("stopping container", "name", r.Name, "grace", grace.Round(time.Second).String())
			stopping.Go(func() {
				if err := signalAndWait(ctx, rt, r, grace); err != nil {
					errs[i] = fmt.Errorf("stop container %s: %w", r.Name, err)
				}
			})
		}
		stopping.Wait()
	}
	return errors.Join(append(errs, loadErr)...)
}

// signalAndWait sends a container its stop signal, and waits until it has ended or the grace period is over.
func signalAndWait(ctx context.Context, rt jail.Runtime, r Record, grace time.Duration) error {
	id := r.RuntimeID()
	if r.State == Paused {
		if err := rt.Resume(ctx, id); err != nil {
			return err
		}
	}
	if err := rt.Kill(ctx, id, int(r.OwnStopSignal())); err != nil {
		return err
	}
	err := withTimeout(ctx, grace, func(ctx context.Context) error { return rt.AwaitGone(ctx, id) })
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}
