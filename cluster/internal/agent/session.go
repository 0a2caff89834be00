// SPDX-License-Identifier: BSD-2-Clause

// Package agent is a node's side of SwarmKit's protocol with the leader. It carries assignments to the
// executor, and statuses and output back. It needs no database: the store has the tasks, and the executor
// knows what has become of them.
package agent

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/connectionbroker"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"satld/cluster/internal/clones"
	"satld/internal/util/loop"
)

const (
	callTimeout      = 5 * time.Second
	describeInterval = 20 * time.Second
	// These bound the back-off after a failed session.
	firstRetry, lastRetry = 100 * time.Millisecond, 8 * time.Second
	// stopTimeout is how long Run waits for the calls to the executor, which may wait for a disk.
	stopTimeout = time.Second
)

// Executor runs tasks, and receives their secrets and configs. Its controllers are Controllers.
type Executor interface {
	exec.Executor
	exec.SecretsProvider
	exec.ConfigsProvider
	// Sweep stops and removes the tasks from before the agent's start that are not assigned to this node.
	Sweep(assigned func(taskID string) bool)
}

// Agent keeps a session with the leader.
type Agent struct {
	Executor    Executor
	Broker      *connectionbroker.Broker
	Credentials credentials.TransportCredentials
	// Describe describes this node. It is called every 20 s, and after each value on Redescribe.
	Describe   func(context.Context) (*api.NodeDescription, error)
	Redescribe <-chan struct{}
	// Observe gets each version of this node's object, and the cluster's root certificate.
	Observe func(node *api.Node, root []byte)
	// Managers gets each list of managers. The Broker has to follow it.
	Managers func([]api.Peer)
	// UntilLost ends a context when the manager at an address is lost. Heartbeats would take 10 s to tell.
	UntilLost func(ctx context.Context, addr string) (context.Context, context.CancelFunc)
	Clones    *clones.Guard
	Log       *slog.Logger

	// These outlive sessions.
	ctx       context.Context
	running   sync.WaitGroup
	sessionID string
	node      api.Node
	heard     atomic.Pointer[heartbeat]
	interrupt atomic.Pointer[context.CancelFunc] // ends the session, and the pause after it

	mu            sync.Mutex
	tasks         map[string]*task
	unsent        map[string]*api.TaskStatus // by task ID
	subscriptions map[string]context.CancelFunc
	added         loop.Signal // a task
	reported      loop.Signal // a status
}

// heartbeat is an answer of the leader.
type heartbeat struct {
	at     time.Time
	period time.Duration // until the next
}

// Heard returns when the leader last answered a heartbeat, or else when Run began, and whether the next answer is overdue.
func (a *Agent) Heard() (at time.Time, overdue bool) {
	if h := a.heard.Load(); h != nil {
		return h.at, time.Since(h.at) > h.period+callTimeout
	}
	return time.Time{}, false
}

// Run runs the agent until ctx is done. The tasks then keep running.
func (a *Agent) Run(ctx context.Context) {
	a.ctx, a.tasks, a.unsent, a.subscriptions = ctx, map[string]*task{}, map[string]*api.TaskStatus{}, map[string]context.CancelFunc{}
	a.heard.Store(&heartbeat{at: time.Now()})
	for backoff := time.Duration(0); ctx.Err() == nil; {
		attempt, cancel := context.WithCancel(ctx)
		a.interrupt.Store(&cancel)
		began := time.Now()
		registered, err := a.session(attempt)
		a.Log.Debug("session with the leader ended", "err", err)
		a.Clones.Observe(err)
		if registered {
			backoff = 0
		}
		backoff = loop.Double(backoff, firstRetry, lastRetry)
		// An attempt at a silent manager has taken seconds, during which a leader may have returned.
		pause := min(backoff, max(lastRetry-time.Since(began), firstRetry))
		loop.Sleep(attempt, rand.N(pause+1)) //nolint:gosec // jitter
		cancel()
	}
	loop.Wait(context.Background(), loop.Go(a.running.Wait), stopTimeout)
}

// Reconnect begins a new session at once.
func (a *Agent) Reconnect() {
	if cancel := a.interrupt.Load(); cancel != nil {
		(*cancel)()
	}
}

// session registers this node, or resumes its last session, and serves the leader until something fails.
func (a *Agent) session(ctx context.Context) (registered bool, err error) {
	description, err := a.Describe(ctx)
	if err != nil {
		a.Log.Error("cannot describe this node", "err", err)
		return false, err
	}
	conn, err := a.Broker.Select(grpc.WithTransportCredentials(a.Credentials), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		return false, err
	}
	defer conn.Close(false) //nolint:errcheck // it is not used again
	ctx, cancel := a.UntilLost(ctx, conn.Peer().Addr)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	leader, late := api.NewDispatcherClient(conn.ClientConn), time.AfterFunc(callTimeout, cancel)
	defer late.Stop()
	stream, err := leader.Session(clones.WithRun(ctx, a.Clones.Self().Run), &api.SessionRequest{Description: description, SessionID: a.sessionID})
	if err != nil {
		return false, err
	}
	first, err := stream.Recv()
	if late.Stop(); err != nil {
		return false, err
	}
	a.sessionID = first.SessionID
	g.Go(func() error { return a.beat(ctx, leader) })
	a.observe(first)
	g.Go(func() error { return each(stream, a.observe) })
	g.Go(func() error { return a.exchange(ctx, g, leader) })
	g.Go(func() error { return a.serveLogs(ctx, api.NewLogBrokerClient(conn.ClientConn)) })
	g.Go(func() error { return a.awaitChange(ctx, description) })
	return true, g.Wait()
}

// each calls f with the messages of a stream, until that fails.
func each[M any](stream interface{ Recv() (M, error) }, f func(M)) error {
	for {
		m, err := stream.Recv()
		if err != nil {
			return err
		}
		f(m)
	}
}

func (a *Agent) beat(ctx context.Context, leader api.DispatcherClient) error {
	for period := time.Duration(0); loop.Sleep(ctx, period); {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		answer, err := leader.Heartbeat(limited, &api.HeartbeatRequest{SessionID: a.sessionID})
		if cancel(); err != nil {
			return err
		}
		period = answer.Period
		a.heard.Store(&heartbeat{time.Now(), period})
	}
	return ctx.Err()
}

// awaitChange ends the session when this node's description changes, because only a new one carries it.
func (a *Agent) awaitChange(ctx context.Context, sent *api.NodeDescription) error {
	for loop.Wait(ctx, a.Redescribe, describeInterval); ctx.Err() == nil; loop.Wait(ctx, a.Redescribe, describeInterval) {
		if current, err := a.Describe(ctx); err != nil {
			a.Log.Error("cannot describe this node", "err", err)
		} else if !reflect.DeepEqual(current, sent) {
			return errors.New("the description of this node has changed")
		}
	}
	return ctx.Err()
}

// observe takes the managers, this node's object and the root certificate from a message.
func (a *Agent) observe(m *api.SessionMessage) {
	var managers []api.Peer
	for _, manager := range m.Managers {
		if manager.Peer.Addr != "" {
			managers = append(managers, *manager.Peer)
		}
	}
	a.Managers(managers)
	if m.Node != nil {
		m.Node.Meta, m.Node.Status = api.Meta{}, api.NodeStatus{} // these change with each session
	}
	if m.Node == nil || reflect.DeepEqual(*m.Node, a.node) {
		a.Observe(nil, m.RootCA)
		return
	}
	a.node = *m.Node
	if err := a.Executor.Configure(a.ctx, m.Node); err != nil {
		a.Log.Error("cannot apply the settings of this node", "err", err)
	}
	a.Observe(m.Node, m.RootCA)
}
