// SPDX-License-Identifier: BSD-2-Clause

// Package reference is the previous orchestrator. It is only kept to compare the new one with, and writes nothing.
package reference

import (
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/revision"
	"satld/orchestrator/internal/view"
)

// Writes is what a function would have written.
type Writes struct {
	History revision.History
	Change  Change
}

var recorded sync.Map // *Writes by transaction

// Record returns the writes of a function in a transaction.
func Record(tx store.Tx, run func() error) (*Writes, error) {
	w := &Writes{}
	recorded.Store(tx, w)
	defer recorded.Delete(tx)
	return w, run()
}

func writesOf(tx store.Tx) *Writes {
	w, _ := recorded.Load(tx)
	return w.(*Writes)
}

func written(tx store.Tx, h revision.History) error {
	if h != nil {
		writesOf(tx).History = h
	}
	return nil
}

func applied(tx store.Tx, c Change) error {
	writesOf(tx).Change = c
	return nil
}

// ViewOf converts a view. If that is from the store, it reads the services to wait for again.
func ViewOf(v view.View) View {
	out := View{Service: v.Service, Tasks: v.Tasks, Nodes: v.Nodes, Cluster: v.Cluster, Awaits: v.Awaits, Vacating: v.Vacating, Stepped: v.Stepped, elected: v.Elected, tx: view.Tx(v)}
	out.unreachable = func(t *api.Task) bool { return v.Unreachable[t.ID] }
	if v.Balance != nil {
		out.Balance = &balance{load: v.Balance.Load, moving: v.Balance.Moving}
	}
	out.Free = room{}
	for id, a := range v.Free {
		out.Free[id] = amount{a.Bytes, a.NanoCPUs}
	}
	if out.tx != nil && v.Service != nil && v.Service.Spec.Annotations.Labels[LabelAfter] != "" {
		read := viewOf(out.tx, v.Service.ID, "")
		out.Awaits, out.jobs = read.Awaits, read.jobs
	}
	return out
}

// Hidden returns the unexported fields of a change.
func Hidden(c Change) (reliesOn *api.Task, majority []*api.Task, warn bool, revisions revision.History) {
	return c.reliesOn, c.majority, c.exhaustsBudget, c.revisions
}

// PlanHistory is planHistory.
func PlanHistory(views map[string]View, room int64, now time.Time) []Change {
	return planHistory(views, room, now)
}

// RevisionsAt is Revisions at a time.
func RevisionsAt(tx store.ReadTx, serviceID string, now time.Time) revision.History {
	return newSnapshot(viewOf(tx, serviceID, ""), now).revisions()
}
