// SPDX-License-Identifier: BSD-2-Clause

// Package access decides whether this node can serve a request about its cluster, and waits until it can.
package access

import (
	"cmp"
	"context"
	"time"

	"satld/cluster"
	"satld/internal/util/fault"
)

// State reports what this node can do in its cluster now.
type State interface {
	Manager() bool
	Active() bool // false after this node has left a cluster, until it joins or creates one
	Locked() bool // true on a manager that needs the unlock key
	Loaded(ctx context.Context) error
	Ready(ctx context.Context) error
}

// Gate waits until the cluster can serve a request. After a timeout its errors have status 503.
type Gate struct {
	Cluster       State
	LoadTimeout   time.Duration
	LeaderTimeout time.Duration
}

// Loaded waits until the store can be read, which needs no leader. A locked manager fails at once.
func (a Gate) Loaded(ctx context.Context) error {
	if a.Cluster.Locked() {
		return cluster.ErrLocked
	}
	if err := Within(ctx, a.LoadTimeout, a.Cluster.Loaded); err != nil {
		return cmp.Or(ctx.Err(), fault.Unavailable("the cluster store is not loaded yet (waited %v): %v; try again in a few seconds",
			a.LoadTimeout, err))
	}
	return nil
}

// Ready waits until the store is loaded and a leader can change it.
func (a Gate) Ready(ctx context.Context) error {
	if err := a.Loaded(ctx); err != nil {
		return err
	}
	if err := Within(ctx, a.LeaderTimeout, a.Cluster.Ready); err != nil {
		return cmp.Or(ctx.Err(), fault.Unavailable("the cluster cannot be changed now (waited %v): %v; try again in a few seconds",
			a.LeaderTimeout, err))
	}
	return nil
}

// Within calls wait with a time limit.
func Within(ctx context.Context, timeout time.Duration, wait func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return wait(ctx)
}

// Founder can make an inactive node a cluster.
type Founder interface {
	Active() bool
	Init(ctx context.Context, o cluster.InitOptions) error
}

// EnsureCluster makes an inactive node a cluster of one. Call it after admitting a
// new object of the cluster, so that an invalid request leaves the node inactive.
func EnsureCluster(ctx context.Context, c Founder) error {
	if c.Active() {
		return nil
	}
	return c.Init(ctx, cluster.InitOptions{Implicit: true})
}

// errInactive is Docker's error for a node that is in no cluster.
var errInactive = fault.Unavailable(`This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.`)

// MustManage returns Docker's error for a worker, a locked or an inactive node, nil on a manager. local
// admits an inactive node, for requests about its own networks and those that call EnsureCluster.
func (a Gate) MustManage(local bool) error {
	switch {
	case a.Cluster.Locked():
		return cluster.ErrLocked
	case !local && !a.Cluster.Active():
		return errInactive
	case a.Cluster.Manager():
		return nil
	}
	return fault.Unavailable("This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager.")
}
