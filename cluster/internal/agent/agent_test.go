// SPDX-License-Identifier: BSD-2-Clause

package agent

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/configs"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/agent/secrets"
	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc"

	"satld/cluster/internal/clones"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
)

// node is an executor whose tasks all share one controller, which runs until it is stopped.
type node struct {
	exec.Executor
	mu       sync.Mutex
	cond     condition.Condition
	changed  loop.Signal
	stops    atomic.Int32
	removals atomic.Int32
	assigned func(string) bool
}

func (*node) Secrets() exec.SecretsManager                    { return secrets.NewManager() }
func (*node) Configs() exec.ConfigsManager                    { return configs.NewManager() }
func (n *node) Controller(*api.Task) (exec.Controller, error) { return controller{n: n}, nil }
func (n *node) Sweep(assigned func(string) bool)              { n.assigned = assigned }

func (n *node) set(c condition.Condition) {
	n.mu.Lock()
	n.cond = c
	n.mu.Unlock()
	n.changed.Notify()
}

type controller struct {
	exec.Controller
	n *node
}

func (controller) Update(context.Context, *api.Task) error { return nil }
func (controller) Prepare(context.Context) error           { return nil }
func (controller) Start(context.Context) error             { return nil }
func (controller) Wait(ctx context.Context) error          { <-ctx.Done(); return ctx.Err() }
func (c controller) Shutdown(context.Context) error        { c.n.stops.Add(1); return nil }
func (c controller) Remove(context.Context) error          { c.n.removals.Add(1); return nil }
func (controller) Close() error                            { return nil }

func (c controller) Condition(api.TaskState) (condition.Condition, string, <-chan struct{}) {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	return c.n.cond, c.n.cond.Why("unhealthy"), c.n.changed.Next()
}

func (controller) ContainerStatus(context.Context) (*api.ContainerStatus, error) { return nil, nil }

func (controller) Logs(ctx context.Context, p exec.LogPublisher, _ api.LogSubscriptionOptions) error {
	return p.Publish(ctx, api.LogMessage{})
}

func start(t *testing.T) (*Agent, *node) {
	n := new(node)
	return &Agent{Executor: n, Log: slog.New(slog.DiscardHandler), ctx: t.Context(), tasks: map[string]*task{}, unsent: map[string]*api.TaskStatus{}}, n
}

// give sends the complete set of tasks, and returns the statuses that the agent then has for the leader.
func give(a *Agent, tasks ...*api.Task) map[string]*api.TaskStatus {
	m := &api.AssignmentsMessage{Type: api.AssignmentsMessage_COMPLETE}
	for _, t := range tasks {
		m.Changes = append(m.Changes, &api.AssignmentChange{Assignment: &api.Assignment{Item: &api.Assignment_Task{Task: t.Copy()}}})
	}
	a.assign(m)
	synctest.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	unsent := a.unsent
	a.unsent = map[string]*api.TaskStatus{}
	return unsent
}

func taskIn(id string, state api.TaskState) *api.Task {
	return &api.Task{ID: id, ServiceID: "web", DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: state}}
}

// No time passes in this test: nothing pauses between a report and a stop.
func TestLifeOfTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, n := start(t)
		stored := taskIn("t", api.TaskStateAssigned)
		expect := func(what string, state api.TaskState, traffic condition.Traffic) {
			t.Helper()
			s := give(a, stored)["t"]
			if s == nil || s.State != state || !condition.In(s) || condition.Of(&api.Task{Status: *s}).Traffic() != traffic {
				t.Fatalf("%s: the status is %v", what, s)
			}
			if again := give(a, stored)["t"]; again != s {
				t.Errorf("%s: a leader that has not stored it gets %v", what, again)
			}
			if stored.Status = *s; len(give(a, stored)) > 0 {
				t.Errorf("%s: a stored status is sent again", what)
			}
		}
		expect("started", api.TaskStateRunning, condition.Serves)
		n.set(condition.Condition{Health: condition.Failing})
		expect("withdrawn", api.TaskStateRunning, condition.Fallback)
		stored.DesiredState = api.TaskStateRemove
		expect("stopped", api.TaskStateShutdown, condition.Fallback)
		if give(a); n.stops.Load() != 1 || n.removals.Load() != 1 || n.assigned("t") {
			t.Errorf("%d stops, %d removals; assigned: %t", n.stops.Load(), n.removals.Load(), n.assigned("t"))
		}
	})
}

func TestReportsKeepSinceWhenTaskIsWell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, n := start(t)
		stored, began := taskIn("t", api.TaskStateAssigned), time.Now()
		stored.Status = *give(a, stored)["t"]
		for i, step := range []struct {
			next condition.Condition
			want time.Time
		}{
			{condition.Condition{Accepts: true}, time.Time{}},
			{condition.Condition{Starved: true}, began},
			{condition.Condition{}, began},
			{condition.Condition{Health: condition.Failing}, time.Time{}},
			{condition.Condition{}, time.Time{}},
			{condition.Condition{Starved: true}, time.Time{}},
			{condition.Condition{}, began.Add(5 * 40 * time.Second)},
		} {
			time.Sleep(40 * time.Second)
			n.set(step.next)
			stored.Status = *give(a, stored)["t"]
			if got := condition.Of(stored).WellSince; !got.Equal(step.want) {
				t.Errorf("step %d: well since %v, want %v", i, got, step.want)
			}
			if n.set(step.next); len(give(a, stored)) > 0 {
				t.Errorf("step %d: the same condition is reported again", i)
			}
		}
		give(a)
	})
}

// A new daemon reports nothing about a task that still serves, and stops one that the leader has given up on.
func TestNewAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, n := start(t)
		serving := taskIn("serving", api.TaskStateRunning)
		if unsent := give(a, serving, taskIn("orphan", api.TaskStateOrphaned)); len(unsent) > 0 || n.stops.Load() != 1 || !n.assigned("serving") {
			t.Errorf("reports %v after %d stops", unsent, n.stops.Load())
		}
	})
}

// slowBroker has a stream that takes a second for each message, and fails if it has two senders.
type slowBroker struct {
	api.LogBrokerClient
	api.LogBroker_PublishLogsClient
	sending, sent atomic.Int32
}

func (b *slowBroker) PublishLogs(context.Context, ...grpc.CallOption) (api.LogBroker_PublishLogsClient, error) {
	return b, nil
}

func (*slowBroker) Context() context.Context                        { return context.Background() }
func (*slowBroker) CloseAndRecv() (*api.PublishLogsResponse, error) { return nil, nil }

func (b *slowBroker) Send(*api.PublishLogsMessage) error {
	defer b.sending.Add(-1)
	if b.sending.Add(1) > 1 {
		return errors.New("two senders")
	}
	time.Sleep(time.Second)
	b.sent.Add(1)
	return nil
}

func TestOneSenderForEachSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := start(t)
		other, broker := taskIn("other", api.TaskStateRunning), new(slowBroker)
		other.ServiceID = "db"
		give(a, taskIn("1", api.TaskStateRunning), taskIn("2", api.TaskStateRunning), other)
		err := a.publish(t.Context(), broker, &api.SubscriptionMessage{Selector: &api.LogSelector{ServiceIDs: []string{"web"}}, Options: &api.LogSubscriptionOptions{}})
		if err != nil || broker.sent.Load() != 3 {
			t.Errorf("%d messages, want two lines and the end: %v", broker.sent.Load(), err)
		}
	})
}

func TestSlowAttemptsShortenThePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := start(t)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		attempts, last := 0, time.Now()
		a.Clones = new(clones.Guard)
		a.Describe = func(context.Context) (*api.NodeDescription, error) {
			if gap := time.Since(last); gap > lastRetry {
				t.Errorf("attempt %d begins %v after the one before", attempts, gap)
			}
			last = time.Now()
			if attempts++; attempts == 50 {
				cancel()
			}
			loop.Sleep(ctx, callTimeout)
			return nil, context.DeadlineExceeded
		}
		a.Run(ctx)
	})
}
