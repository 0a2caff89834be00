// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"strings"
	"sync"

	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
)

const (
	// workerMessage bounds one message from a worker, in bytes. The largest are reports about
	// serving tasks, with about 50 bytes for each task and 250 for each container in an overlay network.
	workerMessage = 1 << 20
	// workerCalls is how many calls one worker may have open. An agent has a few, and one for
	// each reader of a task's output. Together with workerMessage it limits how much memory a
	// worker can use on a manager.
	workerCalls = 500
)

// quota limits the open calls of each worker. Calls to the dispatcher are counted separately,
// so that readers of task output cannot block the node's session.
type quota struct {
	mu   sync.Mutex
	open map[quotaKey]int
}

// quotaKey identifies the calls that share a limit.
type quotaKey struct {
	nodeID     string
	dispatcher bool
}

func newQuota() *quota { return &quota{open: make(map[quotaKey]int)} }

// take is a tap.ServerInHandle that refuses calls above the limit.
func (q *quota) take(ctx context.Context, info *tap.Info) (context.Context, error) {
	caller, err := ca.RemoteNode(ctx)
	if err != nil {
		return nil, err
	}
	if caller.ForwardedBy != nil { // a claim of the caller, which is not a manager
		caller = *caller.ForwardedBy
	}
	from := quotaKey{caller.NodeID, strings.HasPrefix(info.FullMethodName, "/docker.swarmkit.v1.Dispatcher/")}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.open[from] >= workerCalls {
		return nil, status.Errorf(codes.ResourceExhausted, "node %s has %d calls open", caller.NodeID, workerCalls)
	}
	q.open[from]++
	context.AfterFunc(ctx, func() { q.release(from) })
	return ctx, nil
}

func (q *quota) release(from quotaKey) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.open[from]--; q.open[from] == 0 {
		delete(q.open, from)
	}
}
