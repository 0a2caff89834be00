// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/served"
	"satld/api/satl"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
)

// Failures returns why tasks of different services have failed, by their IDs.
type Failures func(ctx context.Context, tasks []*api.Task) (map[string]*satl.Problem, error)

// Recorder makes the passes of one leader.
type Recorder struct {
	Reader   *Reader
	Store    *store.MemoryStore
	Failures Failures
	Log      *slog.Logger

	previous time.Time
	healthy  map[string]time.Time // see observation
	settled  map[string]uint64    // the versions of services whose deploys have all ended, by ID
}

// Record adds a status of all services to the incidents, and returns its findings. gap may be zero.
func (r *Recorder) Record(ctx context.Context, s satl.Status, gap Gap) ([]Sighting, error) {
	o := observation{Status: s, previous: r.previous, healthy: r.healthy}
	settled := make(map[string]uint64, len(s.Services))
	var j *journal
	var paused map[string]pauses
	r.Store.View(func(tx store.ReadTx) {
		j = r.Reader.journal(tx, s.At)
		paused = r.Reader.changedPauses(tx, s, cmp.Or(r.previous, s.At), r.Log)
		j.recordGap(gap)
		j.recordMoves(tx, r.Log)
		_, horizon := j.expired()
		after := loop.Later(horizon, s.At.Add(-lookBack))
		o.crashes, o.reboots = j.newCrashes(tx, after), j.recentReboots(tx)
		for _, d := range s.Services {
			svc := storepeek.Service(tx, d.ID)
			if svc == nil {
				continue
			}
			var deploys []deploy
			if version, known := r.settled[d.ID]; !known || version != svc.Meta.Version.Index {
				deploys = j.newDeploys(tx, svc, d, after)
			}
			if !slices.ContainsFunc(deploys, deploy.mayChange) {
				settled[d.ID] = svc.Meta.Version.Index
			}
			o.deploys = append(o.deploys, deploys...)
		}
	})
	if err := r.explain(ctx, o.crashes); err != nil {
		return nil, err
	}
	found := j.advance(o)
	if err := j.save(r.Store); err != nil {
		return nil, fmt.Errorf("store incidents: %w", err)
	}
	if err := records.Replace(r.Store, pausesKind, pausesPrefix, paused); err != nil {
		return nil, fmt.Errorf("store the pauses of services: %w", err)
	}
	if err := served.Save(r.Store, s, r.previous); err != nil {
		return nil, fmt.Errorf("store which services serve: %w", err)
	}
	r.previous, r.settled, r.healthy = s.At, settled, make(map[string]time.Time, len(s.Services))
	for _, d := range s.Services {
		r.healthy[d.ID] = o.healthy[d.ID]
		if d.State.Settled() {
			r.healthy[d.ID] = s.At
		}
	}
	return found, nil
}

// explain finds out why tasks have crashed.
func (r *Recorder) explain(ctx context.Context, all map[string]crashes) error {
	var tasks []*api.Task
	for _, c := range all {
		tasks = append(tasks, c.first())
	}
	why, err := r.Failures(ctx, tasks)
	for name, c := range all {
		all[name] = crashes{c.tasks, why[c.first().ID]}
	}
	return err
}
