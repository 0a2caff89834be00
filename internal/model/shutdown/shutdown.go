// SPDX-License-Identifier: BSD-2-Clause

// Package shutdown takes a node out of service before its machine is shut down. docs/guides/operations.md lists the steps.
//
// Nothing of it is saved, except why each container was stopped. So the next daemon is active, with or without a boot.
package shutdown

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"satld/internal/util/loop"
)

// Limits are the times of a shutdown.
type Limits struct {
	Timeout time.Duration // of all steps
	Notice  time.Duration // from the first 503 to the first stop; at most half of Timeout counts
}

// Request has the limits that a client sets. Each is nil if the daemon's applies.
type Request struct{ Timeout, Notice *time.Duration }

const (
	// DefaultTimeout leaves 15 s of FreeBSD's rcshutdown_timeout to other services.
	DefaultTimeout = 75 * time.Second
	// MinTimeout leaves a container a grace period.
	MinTimeout = 10 * time.Second
	// DefaultNotice covers three failed checks at HAProxy's interval of 2 s.
	DefaultNotice = 8 * time.Second

	// reportLimit bounds the wait for the leader to store the ends of tasks.
	reportLimit = 3 * time.Second
	// connectionLimit bounds the wait for forwarded connections, some of which never end.
	connectionLimit = 20 * time.Second
	connectionPoll  = 250 * time.Millisecond
	// handOverLimit bounds one transfer of the leadership.
	handOverLimit = 2 * time.Second
)

// Containers are those of this node. *executor.Executor implements it.
type Containers interface {
	BeginShutdown()
	AwaitSuccessors(ctx context.Context)
	StopAll(ctx context.Context, by time.Time) error
	AwaitReported(ctx context.Context)
}

// Cluster is this node's part in its cluster. *cluster.Node implements it.
type Cluster interface {
	AnnounceShutdown()
	HandOver(ctx context.Context) error
}

// Stage is how far a shutdown has come.
type Stage int

// The stages, in their order.
const (
	NotBegun    Stage = iota
	Successors        // the leadership and the tasks go to other nodes
	Notice            // load balancers get time to notice it
	Stopping          // the containers stop
	Connections       // forwarded connections end, and the leader stores the ends of tasks
	Ended
)

// Step is a stage, with when it began and when it ends at the latest.
type Step struct {
	Stage        Stage
	Since, Until time.Time
}

// Node is a node that can be shut down.
type Node struct {
	Containers Containers
	Cluster    Cluster
	// Connections counts the open connections through published ports.
	Connections func(ctx context.Context) (int, error)
	// StopGateway ends the gateway after its last requests. It may be nil.
	StopGateway func(ctx context.Context) error
	Log         *slog.Logger

	step  atomic.Pointer[Step]
	begun atomic.Bool
	once  sync.Once
	done  <-chan struct{}
	err   error
}

// Run performs the shutdown, or waits for the one that has begun. That continues if ctx ends. The error names the
// containers that still run.
func (n *Node) Run(ctx context.Context, l Limits) error {
	n.begun.Store(true)
	n.once.Do(func() { n.done = loop.Go(func() { n.err = n.run(context.WithoutCancel(ctx), l) }) })
	if !loop.Wait(ctx, n.done, -1) {
		return fmt.Errorf("wait for the shutdown: %w", ctx.Err())
	}
	return n.err
}

// Begun reports whether Run has been called.
func (n *Node) Begun() bool { return n.begun.Load() }

// Step returns what the shutdown waits for.
func (n *Node) Step() Step { return *cmp.Or(n.step.Load(), &Step{}) }

func (n *Node) enter(stage Stage, until time.Time) {
	n.step.Store(&Step{Stage: stage, Since: time.Now(), Until: until})
}

func (n *Node) run(ctx context.Context, l Limits) error {
	begun, notice := time.Now(), min(l.Notice, l.Timeout/2)
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	n.Log.Info("shutting down this node", "timeout", l.Timeout.String(), "notice", notice.String())
	n.enter(Successors, begun.Add(l.Timeout/3))
	defer n.enter(Ended, time.Time{})
	n.Containers.BeginShutdown()
	n.handOver(ctx)
	n.Cluster.AnnounceShutdown()
	// Successors get only a third of the time, which leaves the rest for stopping the containers here.
	successors, cancelSuccessors := context.WithDeadline(ctx, begun.Add(l.Timeout/3))
	defer cancelSuccessors()
	n.Containers.AwaitSuccessors(successors)
	n.enter(Notice, begun.Add(notice))
	loop.Sleep(ctx, notice-time.Since(begun))

	n.enter(Stopping, begun.Add(l.Timeout))
	err := n.Containers.StopAll(ctx, begun.Add(l.Timeout))

	n.enter(Connections, loop.Earliest(begun.Add(l.Timeout), time.Now().Add(connectionLimit)))
	var closing sync.WaitGroup
	closing.Go(func() { n.awaitConnections(ctx) })
	closing.Go(func() { n.stopGateway(ctx) }) // it has served with the tasks of other nodes until now
	report, cancelReport := context.WithTimeout(ctx, reportLimit)
	defer cancelReport()
	n.Containers.AwaitReported(report)
	closing.Wait()
	n.handOver(ctx) // another manager that shuts down may have chosen this one
	if err != nil {
		n.Log.Error("shutdown incomplete", "took", time.Since(begun).String(), "err", err)
		return err
	}
	n.Log.Info("this node is shut down", "took", time.Since(begun).String())
	return nil
}

// handOver only logs a failure, after which the other managers hold an election.
func (n *Node) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handOverLimit)
	defer cancel()
	if err := n.Cluster.HandOver(ctx); err != nil {
		n.Log.Warn("cannot hand over leadership; continuing", "err", err)
	}
}

// awaitConnections waits for the connections that this node forwards to tasks on other nodes.
func (n *Node) awaitConnections(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, connectionLimit)
	defer cancel()
	for {
		open, err := n.Connections(ctx)
		switch {
		case err != nil && !errors.Is(err, ctx.Err()):
			n.Log.Warn("cannot count forwarded connections; not waiting for them", "err", err)
			return
		case err != nil, open == 0:
			return
		case !loop.Sleep(ctx, connectionPoll):
			n.Log.Warn("forwarded connections still open; continuing", "connections", open)
			return
		}
	}
}

func (n *Node) stopGateway(ctx context.Context) {
	if n.StopGateway == nil {
		return
	}
	if err := n.StopGateway(ctx); err != nil {
		n.Log.Warn("gateway still has requests; continuing", "err", err)
	}
}
