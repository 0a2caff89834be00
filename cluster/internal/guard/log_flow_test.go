// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/logbroker"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc"

	"satld/internal/store/limits"
)

// channelStream is a server's stream without buffers, whose messages go to a channel.
type channelStream[T any] struct {
	grpc.ServerStream
	ctx  context.Context // as in gRPC
	sent chan T
}

func (s channelStream[T]) Context() context.Context { return s.ctx }

func (s channelStream[T]) Send(m T) error {
	select {
	case s.sent <- m:
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

// chattyNode publishes a number of lines.
type chattyNode struct {
	channelStream[*api.PublishLogsResponse]
	subscription string
	left         *atomic.Int64
}

const chattyLine = 16 << 10

func (n chattyNode) SendAndClose(r *api.PublishLogsResponse) error { return n.Send(r) }

func (n chattyNode) Recv() (*api.PublishLogsMessage, error) {
	if n.left.Add(-1) < 0 {
		return &api.PublishLogsMessage{SubscriptionID: n.subscription, Close: true}, nil
	}
	line := api.LogMessage{Context: api.LogContext{NodeID: "node", TaskID: "task"}, Data: make([]byte, chattyLine)}
	return &api.PublishLogsMessage{SubscriptionID: n.subscription, Messages: []api.LogMessage{line}}, nil
}

// Nodes wait for readers that do not read, until these read or leave. No reader waits for another.
func TestLogBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lines = 1000
		s := store.NewMemoryStore(nil)
		defer s.Close()
		if err := s.Update(func(tx store.Tx) error { return store.CreateTask(tx, &api.Task{ID: "task", NodeID: "node"}) }); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), ca.LocalRequestKey, ca.RemoteNodeInfo{NodeID: "node"}))
		defer cancel()
		server := logServer{logbroker.New(s), s, newLogFlow()}
		if err := server.Start(ctx); err != nil {
			t.Fatal(err)
		}
		defer server.Stop()
		asked := channelStream[*api.SubscriptionMessage]{ctx: ctx, sent: make(chan *api.SubscriptionMessage, 100)}
		go server.ListenSubscriptions(nil, asked)
		synctest.Wait()

		var reader channelStream[*api.SubscribeLogsMessage]
		var leave []context.CancelFunc
		ended := make(chan error, 2*(logStarts+1))
		for range logStarts + 1 {
			ctx, cancel := context.WithCancel(ctx)
			reader, leave = channelStream[*api.SubscribeLogsMessage]{ctx: ctx, sent: make(chan *api.SubscribeLogsMessage)}, append(leave, cancel)
			go func() {
				ended <- server.SubscribeLogs(&api.SubscribeLogsRequest{Selector: &api.LogSelector{TaskIDs: []string{"task"}}}, reader)
			}()
			node := chattyNode{channelStream[*api.PublishLogsResponse]{ctx: asked.ctx}, (<-asked.sent).ID, new(atomic.Int64)}
			node.left.Store(lines)
			go func() { ended <- server.PublishLogs(node) }()
			synctest.Wait()
			if held := (lines - node.left.Load() - 1) * chattyLine; held > limits.LogBacklog.Bytes {
				t.Fatalf("the leader holds %d bytes for a reader that does not read", held)
			}
		}
		for range lines {
			<-reader.sent
		}
		for range 2 {
			if err := <-ended; err != nil {
				t.Errorf("after all lines: %v", err)
			}
		}
		for _, cancel := range leave {
			cancel()
		}
		synctest.Wait()
		if len(ended) != 2*logStarts || len(server.flow.byID)+len(server.flow.bySelector) > 0 {
			t.Errorf("after the other readers have left, %d calls have ended, and %d windows remain", len(ended), len(server.flow.byID))
		}
	})
}
