// SPDX-License-Identifier: BSD-2-Clause

package agent

import (
	"context"
	"slices"
	"sync"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/util/keylock"
	"satld/internal/util/loop"
)

// serveLogs publishes the output that clients of the managers subscribe to.
func (a *Agent) serveLogs(ctx context.Context, broker api.LogBrokerClient) error {
	stream, err := broker.ListenSubscriptions(ctx, &api.ListenSubscriptionsRequest{})
	if err != nil {
		return err
	}
	return each(stream, func(m *api.SubscriptionMessage) {
		a.mu.Lock()
		defer a.mu.Unlock()
		switch cancel, known := a.subscriptions[m.ID]; { // each session repeats those that are open
		case known && m.Close:
			cancel()
		case !known && !m.Close && m.Selector != nil && m.Options != nil:
			ctx, cancel := context.WithCancel(a.ctx)
			a.subscriptions[m.ID] = cancel
			a.running.Go(func() {
				if err := a.publish(ctx, broker, m); err != nil && ctx.Err() == nil {
					a.Log.Debug("cannot publish output of tasks", "err", err)
				}
				cancel()
				a.mu.Lock()
				defer a.mu.Unlock()
				delete(a.subscriptions, m.ID)
			})
		}
	})
}

// publish sends the output of the tasks that a subscription selects. If it follows them, that includes later tasks.
func (a *Agent) publish(ctx context.Context, broker api.LogBrokerClient, m *api.SubscriptionMessage) error {
	stream, err := broker.PublishLogs(ctx)
	if err != nil {
		return err
	}
	var sending keylock.Locks // a stream allows one sender at a time; a sync.Mutex would stall synctest
	publisher := exec.LogPublisherFunc(func(_ context.Context, line api.LogMessage) error {
		defer sending.Lock(m.ID)()
		return stream.Send(&api.PublishLogsMessage{SubscriptionID: m.ID, Messages: []api.LogMessage{line}})
	})
	var readers sync.WaitGroup
	for seen := map[string]bool{}; ; {
		a.mu.Lock()
		for id, t := range a.tasks {
			source := t.controller
			if s := m.Selector; source != nil && !seen[id] && (slices.Contains(s.TaskIDs, id) || slices.Contains(s.ServiceIDs, t.latest.ServiceID) || slices.Contains(s.NodeIDs, t.latest.NodeID)) {
				seen[id] = true
				readers.Go(func() {
					if err := source.Logs(ctx, publisher, *m.Options); err != nil && stream.Context().Err() == nil {
						a.Log.Error("cannot read output of task", "task_id", id, "err", err)
					}
				})
			}
		}
		added := a.added.Next()
		a.mu.Unlock()
		if !m.Options.Follow || !loop.Wait(ctx, added, -1) {
			break
		}
	}
	readers.Wait()
	if err := stream.Send(&api.PublishLogsMessage{SubscriptionID: m.ID, Close: true}); err != nil {
		return err
	}
	_, err = stream.CloseAndRecv()
	return err
}
