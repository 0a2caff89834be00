// SPDX-License-Identifier: BSD-2-Clause

// Package volumeops performs the operations on volumes for which tasks must stop: rollbacks, and
// moves to other nodes. An Operator coordinates them on the leader, because only managers can ask
// nodes for data. It reaches the volumes of each node through a Handler there. A Catalog lists the
// volumes of the cluster, and finds the node of each.
//
// Until an operation has taken effect, every error, a client that disconnects, and the end of any
// daemon lead back to the old state: the tasks start again where they were.
package volumeops

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster"
	"satld/cluster/nodeapi"
	"satld/internal/model/volumeapi"
	"satld/internal/util/loop"
)

const (
	// pollInterval is how often an operation looks whether tasks have stopped or started.
	pollInterval = 50 * time.Millisecond
	// releaseRetry is the wait after a failed write to the cluster's store.
	releaseRetry = time.Second
)

// Cluster is the cluster as its leader sees it. *cluster.Node implements it.
type Cluster interface {
	nodeapi.Cluster
	Leader() bool
	VolumesOf(t *api.Task) []string
	BeginMove(moveID string) (end func(), err error)
	HoldVolume(ctx context.Context, hold cluster.VolumeHold) error
	ReleaseVolume(ctx context.Context, movedTo string, holdIDs ...string) error
}

// Operator performs operations on the leader.
type Operator struct {
	Cluster Cluster
	// CopyImage copies an image to a node from another one that has it.
	CopyImage func(ctx context.Context, nodeID, ref string) error
}

// Report receives the progress of an operation.
type Report func(volumeapi.VolumeProgress)

// node returns a node whose volumes can be reached.
func (o *Operator) node(id string) (node, error) {
	n, err := nodeapi.Find(o.Cluster, id)
	return node{n}, err
}

// decide stores that volumes are on another node from now on. It repeats the write until its outcome
// is known, even if ctx ends.
func (o *Operator) decide(ctx context.Context, moveIDs []string, to string) error {
	for {
		err := o.Cluster.ReleaseVolume(context.WithoutCancel(ctx), to, moveIDs...)
		if err == nil || errdefs.IsNotFound(err) || errdefs.IsConflict(err) {
			return err
		}
		if !o.Cluster.Leader() {
			return fmt.Errorf("the cluster has another leader now; `satl volume ls` shows whether the volume has moved: %w", err)
		}
		time.Sleep(releaseRetry)
	}
}

// endHold lets tasks use a volume again that has not moved, even if ctx has ended. If this node no
// longer leads the cluster, the next leader does that.
func (o *Operator) endHold(ctx context.Context, id string) {
	for o.Cluster.Leader() {
		err := o.Cluster.ReleaseVolume(context.WithoutCancel(ctx), "", id)
		if err == nil || errdefs.IsConflict(err) { // the volume has moved after all
			return
		}
		time.Sleep(releaseRetry)
	}
}

// poll calls f until it returns no errdefs.ErrConflict.
func poll(ctx context.Context, f func() error) error {
	for {
		err := f()
		if !errdefs.IsConflict(err) {
			return err
		}
		if !loop.Sleep(ctx, pollInterval) {
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// whenFree calls f until no container has the volume. It fails if a container of `docker run` has started
// meanwhile: that does not stop.
func whenFree(ctx context.Context, on node, volume string, all bool, f func() error) error {
	return poll(ctx, func() error {
		err := f()
		if !errdefs.IsConflict(err) {
			return err
		}
		users, usersErr := on.users(ctx, volume)
		return cmp.Or(usersErr, checkContainers(users, all), err)
	})
}

// checkContainers returns an error if containers of `docker run` have a volume: they would not start
// again by themselves. Without all, only running ones count.
func checkContainers(users []volumeapi.VolumeUser, all bool) error {
	var found []string
	for _, u := range users {
		if u.TaskID == "" && (u.Running || all) {
			found = append(found, u.Name)
		}
	}
	if len(found) == 0 {
		return nil
	}
	what := "stop"
	if all {
		what = "remove"
	}
	return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("it is used by containers that belong to no service: %s them first: %s", what, strings.Join(found, ", ")))
}
