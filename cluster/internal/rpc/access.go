// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"strings"
	"sync"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"satld/internal/store/storepeek"
)

// Access decides which callers this node answers.
type Access struct {
	Sec       *ca.SecurityConfig
	Store     *store.MemoryStore
	Advertise string
}

// Authorize returns an error unless the caller belongs to this cluster, has one of the roles
// and was not removed. For a request that a manager forwarded, the caller is the node that
// made it.
func (a *Access) Authorize(ctx context.Context, roles []string) error {
	removed := a.removedNodes()
	id, err := ca.AuthorizeForwardedRoleAndOrg(ctx, roles, []string{ca.ManagerRole}, a.Sec.ClientTLSCreds.Organization(), removed)
	if err != nil {
		return err
	}
	if _, gone := removed[id]; gone { // SwarmKit checks the forwarder only
		return status.Errorf(codes.PermissionDenied, "node %s was removed from the cluster", id)
	}
	return nil
}

// caller returns the ID of the node at the other end of the connection, under
// the same conditions as Authorize.
func (a *Access) caller(ctx context.Context, roles []string) (string, error) {
	return ca.AuthorizeOrgAndRole(ctx, a.Sec.ClientTLSCreds.Organization(), a.removedNodes(), roles...)
}

// removedNodes returns the certificates of the nodes that were removed from the
// cluster, by node ID.
func (a *Access) removedNodes() (removed map[string]*api.BlacklistedCertificate) {
	a.Store.View(func(tx store.ReadTx) {
		if c := storepeek.Cluster(tx); c != nil {
			removed = c.BlacklistedCertificates
		}
	})
	return removed
}

// AsLocal marks a request as this node's own. It sets the advertised address, never one
// learned from a socket.
func (a *Access) AsLocal(ctx context.Context) (context.Context, error) {
	creds := a.Sec.ClientTLSCreds
	return context.WithValue(ctx, ca.LocalRequestKey, ca.RemoteNodeInfo{
		Roles:        []string{creds.Role()},
		Organization: creds.Organization(),
		NodeID:       creds.NodeID(),
		RemoteAddr:   a.Advertise,
	}), nil
}

const (
	// WorkerMessage bounds one message from a worker, in bytes. The largest are reports about
	// serving tasks, with about 50 bytes for each task and 250 for each container in an overlay network.
	WorkerMessage = 1 << 20
	// WorkerCalls is how many calls one worker may have open. An agent has a few, and one for
	// each reader of a task's output. Together with WorkerMessage it limits how much memory a
	// worker can use on a manager.
	WorkerCalls = 500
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
	if q.open[from] >= WorkerCalls {
		return nil, status.Errorf(codes.ResourceExhausted, "node %s has %d calls open", caller.NodeID, WorkerCalls)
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
