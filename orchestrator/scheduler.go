// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/scheduler"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/storewatch"
)

// RunScheduler runs SwarmKit's scheduler, which assigns tasks to nodes. It only counts what a task
// reserved when it was assigned, so it starts again if a task reserves another amount.
func RunScheduler(ctx context.Context, s *store.MemoryStore) error {
	updates, cancel := storewatch.Watch(s.WatchQueue(), api.EventUpdateTask{})
	defer cancel()
	for {
		sched := scheduler.New(s)
		ended := make(chan error, 1)
		go func() { ended <- sched.Run(context.WithoutCancel(ctx)) }()
		if err, ok := awaitResize(ctx, updates, ended); ok {
			return err
		}
		sched.Stop()
		err := <-ended
		if ctx.Err() != nil {
			return err
		}
	}
}

// awaitResize waits until ctx is done or a task reserves another amount. ok is true if the scheduler
// has ended by itself, with err.
func awaitResize(ctx context.Context, updates <-chan events.Event, ended <-chan error) (err error, ok bool) { //nolint:revive // err is that of another
	for {
		select {
		case <-ctx.Done():
			return nil, false
		case err := <-ended:
			return err, true
		case e := <-updates:
			if u, ok := e.(api.EventUpdateTask); ok && reserved(&u.OldTask.Spec) != reserved(&u.Task.Spec) {
				return nil, false
			}
		}
	}
}
