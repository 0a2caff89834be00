// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"context"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
)

// Incidents returns what has happened since a time to the named services, stacks and nodes, or else to the whole cluster.
func (n *Notifier) Incidents(ctx context.Context, since time.Time, names []string) (list satl.Incidents, err error) {
	n.Cluster.Store().View(func(tx store.ReadTx) { list, err = n.incidents.List(tx, since, time.Now(), names...) })
	if err != nil {
		return list, err
	}
	list.Warnings = append(list.Warnings, n.warnIfNotRecording(ctx)...)
	return list, nil
}

// Availability returns when the named services, or else all, were up since a time.
func (n *Notifier) Availability(ctx context.Context, since time.Time, names []string) (all satl.Availability, err error) {
	n.mu.Lock()
	gap := n.state.gap
	n.mu.Unlock()
	n.Cluster.Store().View(func(tx store.ReadTx) { all, err = n.incidents.Availability(tx, since, time.Now(), gap, names...) })
	if err != nil {
		return all, err
	}
	all.Warnings = n.warnIfNotRecording(ctx)
	return all, nil
}

func (n *Notifier) warnIfNotRecording(ctx context.Context) []string {
	if why := n.notRecording(ctx); why != "" {
		return []string{"nothing is recorded now: " + why}
	}
	return nil
}

// notRecording returns why no incidents are recorded, or "".
func (n *Notifier) notRecording(ctx context.Context) string {
	own := n.State(ctx)
	switch {
	case !own.HasLeader:
		return "the cluster has no leader"
	case n.leads():
		return own.Stuck
	}
	leader, err := n.leaderState(ctx)
	if err != nil {
		return err.Error()
	}
	return leader.Stuck
}

// Annotate adds repeated crashes and mutes to a status. whole says that it has all services.
func (n *Notifier) Annotate(ctx context.Context, s *satl.Status, whole bool) {
	n.Cluster.Store().View(func(tx store.ReadTx) { n.incidents.AddNotes(tx, s) })
	if set, err := n.settings(); err == nil { // Problems has the error
		s.Warnings = append(s.Warnings, set.Mutes.warnings(*s)...)
	}
	if whole { // a script that checks its own service must not fail for a webhook
		s.Problems = append(s.Problems, n.Problems(ctx)...)
	}
}
