// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"runtime"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"satld/internal/util/loop"
	"satld/swarmspec"
)

// sessionRetry is the wait after a session has failed.
const sessionRetry = time.Second

// agent speaks the dispatcher's protocol as SwarmKit's agent does, for tasks that start at once and never end. It has no
// database: a thousand of those would take more CPU time than the manager.
type agent struct {
	conn        *grpc.ClientConn
	description *api.NodeDescription
	// start is called once for each task, before it is reported as RUNNING.
	start func(context.Context, *api.Task) error
	// failed is called for each session that has failed.
	failed     func(error)
	registered chan struct{} // closed at the first assignments

	started map[string]bool // by task ID
}

func describe(hostname string) *api.NodeDescription {
	return &api.NodeDescription{
		Hostname:  hostname,
		Platform:  &api.Platform{Architecture: runtime.GOARCH, OS: runtime.GOOS},
		Resources: &api.Resources{NanoCPUs: 8e9, MemoryBytes: 32 << 30},
		Engine:    &api.EngineDescription{Labels: map[string]string{}, Plugins: []api.PluginDescription{{Type: "Network", Name: "overlay"}}},
	}
}

// run keeps a session until ctx is done.
func (a *agent) run(ctx context.Context) {
	a.started = map[string]bool{}
	for {
		if err := a.session(ctx); ctx.Err() == nil {
			a.failed(err)
		}
		if !loop.Sleep(ctx, sessionRetry) {
			return
		}
	}
}

func (a *agent) session(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	dispatcher := api.NewDispatcherClient(a.conn)
	messages, err := dispatcher.Session(ctx, &api.SessionRequest{Description: a.description})
	if err != nil {
		return err
	}
	first, err := messages.Recv()
	if err != nil {
		return err
	}
	subscriptions, err := api.NewLogBrokerClient(a.conn).ListenSubscriptions(ctx, &api.ListenSubscriptionsRequest{})
	if err != nil {
		return err
	}
	g.Go(func() error { return discard(messages.Recv) })
	g.Go(func() error { return discard(subscriptions.Recv) })
	g.Go(func() error { return heartbeats(ctx, dispatcher, first.SessionID) })
	g.Go(func() error { return a.followAssignments(ctx, dispatcher, first.SessionID) })
	return g.Wait()
}

// discard reads a stream until it fails.
func discard[T any](receive func() (T, error)) error {
	for {
		if _, err := receive(); err != nil {
			return err
		}
	}
}

func heartbeats(ctx context.Context, dispatcher api.DispatcherClient, session string) error {
	for {
		answer, err := dispatcher.Heartbeat(ctx, &api.HeartbeatRequest{SessionID: session})
		if err != nil {
			return err
		}
		if !loop.Sleep(ctx, answer.Period) {
			return ctx.Err()
		}
	}
}

// followAssignments starts the tasks that the node is given. SwarmKit's agent skips the states that a task passes while a
// report is on its way, so of a task that starts at once it reports the first and the last.
func (a *agent) followAssignments(ctx context.Context, dispatcher api.DispatcherClient, session string) error {
	assignments, err := dispatcher.Assignments(ctx, &api.AssignmentsRequest{SessionID: session})
	if err != nil {
		return err
	}
	for {
		message, err := assignments.Recv()
		if err != nil {
			return err
		}
		loop.CloseOnce(a.registered)
		for _, change := range message.Changes {
			t := change.Assignment.GetTask()
			if t == nil || change.Action != api.AssignmentChange_AssignmentActionUpdate ||
				t.DesiredState != api.TaskStateRunning || t.Status.State >= api.TaskStateRunning {
				continue
			}
			if !a.started[t.ID] {
				if err := report(ctx, dispatcher, session, t, api.TaskStatus{State: api.TaskStateAccepted, Message: "accepted"}); err != nil {
					return err
				}
				if err := a.start(ctx, t); err != nil {
					return err
				}
				a.started[t.ID] = true
			}
			container := &api.TaskStatus_Container{Container: &api.ContainerStatus{ContainerID: swarmspec.ContainerID(t.ID), PID: 1}}
			if err := report(ctx, dispatcher, session, t, api.TaskStatus{State: api.TaskStateRunning, Message: "started", RuntimeStatus: container}); err != nil {
				return err
			}
		}
	}
}

func report(ctx context.Context, dispatcher api.DispatcherClient, session string, t *api.Task, status api.TaskStatus) error {
	status.Timestamp = ptypes.MustTimestampProto(time.Now())
	_, err := dispatcher.UpdateTaskStatus(ctx, &api.UpdateTaskStatusRequest{
		SessionID: session, Updates: []*api.UpdateTaskStatusRequest_TaskStatusUpdate{{TaskID: t.ID, Status: &status}},
	})
	return err
}
