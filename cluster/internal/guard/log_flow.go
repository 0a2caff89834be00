// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"sync"

	"github.com/moby/swarmkit/v2/api"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/status"

	"satld/internal/store/limits"
)

// logStarts is how many subscriptions start at a time. Each copies all tasks of its service.
const logStarts = 2

// logFlow makes nodes wait for slow readers of their output. SwarmKit's broker would queue all of it.
type logFlow struct {
	starting *semaphore.Weighted

	mu sync.Mutex
	// The broker does not tell a subscriber its ID, but sends the ID to the nodes with the
	// subscriber's own selector.
	bySelector map[*api.LogSelector]*logWindow
	byID       map[string]*logWindow
}

// logWindow bounds the output that the broker holds for one subscriber.
type logWindow struct {
	id    string // "" until a node is asked for output
	free  *semaphore.Weighted
	ended context.Context // it ends the waits of other calls
}

func newLogFlow() *logFlow {
	return &logFlow{starting: semaphore.NewWeighted(logStarts), bySelector: map[*api.LogSelector]*logWindow{}, byID: map[string]*logWindow{}}
}

// backlog returns how much of a window lines take.
func backlog(lines []api.LogMessage) int64 {
	return min(limits.Size(&lines), limits.LogBacklog.Bytes)
}

// subscribe serves a subscriber through broker.
func (f *logFlow) subscribe(broker api.LogsServer, r *api.SubscribeLogsRequest, stream api.Logs_SubscribeLogsServer) error {
	ctx, end := context.WithCancel(stream.Context())
	defer end()
	if err := f.starting.Acquire(ctx, 1); err != nil {
		return status.FromContextError(err).Err()
	}
	started := sync.OnceFunc(func() { f.starting.Release(1) })
	defer started()
	w := &logWindow{free: semaphore.NewWeighted(limits.LogBacklog.Bytes), ended: ctx}
	f.mu.Lock()
	f.bySelector[r.Selector] = w
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.bySelector, r.Selector)
		delete(f.byID, w.id)
	}()
	return broker.SubscribeLogs(r, subscriberStream{stream, w, started})
}

// subscriberStream frees room in its window for what it has sent.
type subscriberStream struct {
	api.Logs_SubscribeLogsServer
	window  *logWindow
	started func()
}

func (s subscriberStream) Context() context.Context { return waitedFor{s.window.ended, s.started} }

func (s subscriberStream) Send(m *api.SubscribeLogsMessage) error {
	defer s.window.free.Release(backlog(m.Messages))
	return s.Logs_SubscribeLogsServer.Send(m)
}

// waitedFor calls waiting when its user begins to wait. The broker does so once a subscription is set up.
type waitedFor struct {
	context.Context
	waiting func()
}

func (c waitedFor) Done() <-chan struct{} {
	c.waiting()
	return c.Context.Done()
}

// listenerStream notes the IDs of subscriptions before a node learns them.
type listenerStream struct {
	api.LogBroker_ListenSubscriptionsServer
	flow *logFlow
}

func (s listenerStream) Send(m *api.SubscriptionMessage) error {
	s.flow.mu.Lock()
	if w := s.flow.bySelector[m.Selector]; w != nil {
		w.id, s.flow.byID[m.ID] = m.ID, w
	}
	s.flow.mu.Unlock()
	return s.LogBroker_ListenSubscriptionsServer.Send(m)
}

// publisherStream returns a node's output when its subscriber has room for it.
type publisherStream struct {
	api.LogBroker_PublishLogsServer
	flow *logFlow
}

func (s publisherStream) Recv() (*api.PublishLogsMessage, error) {
	m, err := s.LogBroker_PublishLogsServer.Recv()
	if err != nil || m.Close {
		return m, err
	}
	s.flow.mu.Lock()
	w := s.flow.byID[m.SubscriptionID]
	s.flow.mu.Unlock()
	if w == nil { // the subscriber has left, so the broker drops the output
		return m, nil
	}
	if err := w.free.Acquire(w.ended, backlog(m.Messages)); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	return m, nil
}
