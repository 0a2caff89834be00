// SPDX-License-Identifier: BSD-2-Clause

// Package deploywatch watches the running deploys on the leader, and has them continued when their services allow it.
// Package progress needs their diagnoses to judge them, so it lives beside those. See package deploys.
package deploywatch

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/managing"
	"satld/api/satl"
	"satld/internal/model/deploys"
	"satld/internal/model/stacks"
	"satld/internal/store/storewatch"
	"satld/internal/util/loop"
	"satld/orchestrator"
)

// The pause between two looks at a deploy grows with the time for which it has not moved.
const (
	shortestPause = 100 * time.Millisecond
	longestPause  = 5 * time.Second
	pauseShare    = 100
)

// lookLimit bounds one look, which may ask other nodes.
const lookLimit = time.Minute

// Cluster has the deploys.
type Cluster interface {
	managing.Member
	Store() *store.MemoryStore
	NodeID() string
	LeaderID() string
	RunDeploy(context.Context, deploys.Request) (satl.DeployStatus, error)
}

// Watcher runs on every node, and acts while that leads.
type Watcher struct {
	Cluster Cluster
	Tasks   func(ctx context.Context, serviceID string, upToDate bool) ([]*api.Task, error) // in the states that clients see
	Status  func(ctx context.Context, serviceIDs ...string) (satl.Status, error)
	Log     *slog.Logger
}

// Run watches until ctx is done.
func (w *Watcher) Run(ctx context.Context) error {
	managing.Run(ctx, w.Cluster, w.manage)
	return nil
}

// manage keeps a goroutine for each running deploy while this node leads, so that a slow one delays no other.
func (w *Watcher) manage(ctx context.Context) {
	r, byKind := &api.Resource{Kind: deploys.ResourceKind}, []api.ResourceCheckFunc{api.ResourceCheckKind}
	created, cancel := storewatch.Changes(w.Cluster.Store().WatchQueue(), api.EventCreateResource{Resource: r, Checks: byKind})
	defer cancel()
	followed := map[string]<-chan struct{}{}
	for ctx.Err() == nil {
		maps.DeleteFunc(followed, func(_ string, done <-chan struct{}) bool { return loop.Closed(done) })
		for _, d := range w.running() {
			if followed[d.ID] == nil {
				followed[d.ID] = loop.Go(func() { w.follow(ctx, d) })
			}
		}
		if err := w.saveRecoveries(); err != nil && ctx.Err() == nil {
			w.Log.Warn("cannot record that a release has recovered; retrying", "err", err)
		}
		loop.Wait(ctx, created, longestPause)
	}
	for _, done := range followed {
		<-done
	}
}

func (w *Watcher) leads() bool { return w.Cluster.LeaderID() == w.Cluster.NodeID() }

// saveRecoveries stores the releases whose failed services have come to work after their deploy.
func (w *Watcher) saveRecoveries() error {
	if !w.leads() {
		return nil
	}
	due := false
	w.Cluster.Store().View(func(tx store.ReadTx) { due = len(stacks.Recovered(tx, orchestrator.Revisions, time.Now())) > 0 })
	if !due {
		return nil
	}
	return w.Cluster.Store().Update(func(tx store.Tx) (err error) {
		for _, s := range stacks.Recovered(tx, orchestrator.Revisions, time.Now()) {
			err = errors.Join(err, s.Save(tx))
		}
		return err
	})
}

// running returns the deploys that this node must watch.
func (w *Watcher) running() (all []*deploys.Deploy) {
	if !w.leads() {
		return nil
	}
	var err error
	w.Cluster.Store().View(func(tx store.ReadTx) { all, err = deploys.Running(tx, "") })
	if err != nil {
		w.Log.Error("cannot read deploy", "err", err)
	}
	return all
}

// follow returns when a deploy has ended, or this node no longer leads.
func (w *Watcher) follow(ctx context.Context, d *deploys.Deploy) {
	o, log := newObserver(w, d), w.Log.With("stack", d.Stack, "deploy_id", d.ID)
	moved, failing := time.Now(), false
	for ctx.Err() == nil && w.leads() {
		limited, cancel := context.WithTimeout(ctx, lookLimit)
		now, acted, err := o.look(limited)
		cancel()
		if err != nil && !failing && ctx.Err() == nil {
			log.Warn("cannot continue deploy; retrying", "err", err)
		}
		failing = err != nil
		switch {
		case err == nil && now.State != satl.DeployRunning:
			log.Info("deploy ended", "state", now.State, "undone", now.Undo != "", "reason", now.Reason)
			return
		case err == nil && acted:
			moved = time.Now()
		default:
			loop.Sleep(ctx, min(max(time.Since(moved)/pauseShare, shortestPause), longestPause))
		}
	}
}
