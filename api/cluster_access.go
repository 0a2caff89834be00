// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"satld/cluster"
)

// requirement is what a request needs from the cluster. The API waits for it before it
// calls the request's handler.
type requirement int

const (
	none          requirement = iota
	storeLoaded               // enough for reads, which work without a leader
	leaderElected             // for changes of the cluster
)

// clusterState reports what this node can do in its cluster now.
type clusterState interface {
	Manager() bool
	Active() bool // false after this node has left a cluster, until it joins or creates one
	Locked() bool // true on a manager that needs the unlock key
	Loaded(ctx context.Context) error
	Ready(ctx context.Context) error
}

// clusterAccess waits until the cluster can serve a request.
type clusterAccess struct {
	cluster       clusterState
	loadTimeout   time.Duration
	leaderTimeout time.Duration
}

// wait blocks until the cluster meets a requirement. After a timeout it returns an error
// with status 503. A locked manager meets none.
func (a clusterAccess) wait(ctx context.Context, needs requirement) error {
	if needs != none && a.cluster.Locked() {
		return cluster.ErrLocked
	}
	if needs >= storeLoaded {
		if err := within(ctx, a.loadTimeout, a.cluster.Loaded); err != nil {
			return cmp.Or(ctx.Err(), errUnavailable("the cluster store is not loaded yet (waited %v): %v; try again in a few seconds",
				a.loadTimeout, err))
		}
	}
	if needs >= leaderElected {
		if err := within(ctx, a.leaderTimeout, a.cluster.Ready); err != nil {
			return cmp.Or(ctx.Err(), errUnavailable("the cluster cannot be changed now (waited %v): %v; try again in a few seconds",
				a.leaderTimeout, err))
		}
	}
	return nil
}

func within(ctx context.Context, timeout time.Duration, wait func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return wait(ctx)
}

// controlTimeout bounds one request to the cluster. Docker uses 20 s too.
const controlTimeout = 20 * time.Second

// managersOnly wraps a handler that reads or changes the cluster: a worker
// refuses the request, and a manager gives it controlTimeout.
// An inactive node refuses it too, unless the request can be about networks of this node alone, or
// creates a cluster (ensureCluster).
func (a clusterAccess) managersOnly(h handlerFunc, local bool) handlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := a.mustManage(local); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(r.Context(), controlTimeout)
		defer cancel()
		return h(w, r.WithContext(ctx))
	}
}

// clusterFounder can make an inactive node a cluster.
type clusterFounder interface {
	Active() bool
	Init(ctx context.Context, o cluster.InitOptions) error
}

// ensureCluster makes an inactive node a cluster of one. Handlers call it when they have admitted a
// new object of the cluster, so that an invalid request leaves the node inactive.
func ensureCluster(ctx context.Context, c clusterFounder) error {
	if c.Active() {
		return nil
	}
	return c.Init(ctx, cluster.InitOptions{Implicit: true})
}

// errInactive is Docker's error for a node that is in no cluster.
var errInactive = errUnavailable(`This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.`)

// mustManage returns Docker's error for a worker, a locked or an inactive node, nil on a manager.
func (a clusterAccess) mustManage(local bool) error {
	switch {
	case a.cluster.Locked():
		return cluster.ErrLocked
	case !local && !a.cluster.Active():
		return errInactive
	case a.cluster.Manager():
		return nil
	}
	return errUnavailable("This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager.")
}
