// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"
	"unsafe"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/revision"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/reference"
	"satld/orchestrator/internal/rollout"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
)

// In tests and simulations, this file runs the previous orchestrator too, and panics if the two differ.

var judged = testing.Testing()

func same[T any](what string, got, want T, v View) {
	if reflect.DeepEqual(got, want) {
		return
	}
	text := fmt.Sprintf("%s differs from the reference\n got: %+v\nwant: %+v\nservice: %v\nunreachable: %v", what, got, want, v.Service, v.Unreachable)
	for _, t := range v.Tasks {
		text += fmt.Sprintf("\n%s slot %d node %s %v/%v %v %s %s", t.ID, t.Slot, t.NodeID, t.Status.State, t.DesiredState, t.Annotations.Labels, t.Status.AppliedBy, t.Status.Err)
	}
	for _, n := range v.Nodes {
		text += fmt.Sprintf("\nnode %s %v %v", n.ID, n.Status.State, n.Spec.Availability)
	}
	panic(text)
}

// effect is all of a change but its reason, and the IDs of new tasks.
type effect struct {
	service, revisions                      string
	update, create, deleted, basis, witness []string
	warn                                    bool
}

func sortedBy(text func(*api.Task) string, lists ...[]*api.Task) (out []string) {
	for _, t := range slices.Concat(lists...) {
		if t != nil {
			out = append(out, text(t))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func idOf(t *api.Task) string { return t.ID }

func effectOf(service *api.Service, update, create, deleted, unchanged, witnesses []*api.Task, warn bool, h revision.History) effect {
	anonymous := func(t *api.Task) string {
		t = new(*t)
		t.ID = ""
		return t.String()
	}
	e := effect{
		service: service.String(), update: sortedBy((*api.Task).String, update), create: sortedBy(anonymous, create), deleted: sortedBy(idOf, deleted),
		basis: sortedBy(idOf, update, deleted, unchanged), witness: sortedBy(idOf, witnesses), warn: warn,
	}
	for _, r := range h {
		e.revisions += fmt.Sprintln(r.Number, r.Outcome, r.Reason, r.Lasted, r.Returns, r.Version, r.Spec)
	}
	return e
}

func hidden[T any](c *Change, name string) T {
	return *(*T)(unsafe.Pointer(reflect.ValueOf(c).Elem().FieldByName(name).UnsafeAddr()))
}

func judgePlan(v View, now time.Time, result intent.Result) {
	if !judged {
		return
	}
	var got, want []effect
	for _, c := range result.Changes {
		got = append(got, effectOf(c.Service, c.Update, c.Create, c.Delete, c.Unchanged, intent.Witnesses([]Change{c}), hidden[bool](&c, "warn"), hidden[revision.History](&c, "revisions")))
	}
	changes, next := reference.Plan(reference.ViewOf(v), now)
	for _, c := range changes {
		reliesOn, majority, warn, h := reference.Hidden(c)
		want = append(want, effectOf(c.Service, c.Update, c.Create, c.Delete, slices.Concat(c.Unchanged, majority), append(majority, reliesOn), warn, h))
	}
	same("the plan", got, want, v)
	same("the next look", result.Next.UnixNano(), next.UnixNano(), v)
}

func judgeMayReplace(v View, taskID string, now time.Time, may, grant bool) {
	if judged {
		wantMay, wantGrant := reference.MayReplace(reference.ViewOf(v), taskID, now)
		same("MayReplace of "+taskID, [2]bool{may, grant}, [2]bool{wantMay, wantGrant}, v)
	}
}

func judgeRecall(tx store.ReadTx, nodeID string, now time.Time, got []*api.Task) {
	if judged {
		same("Recall", sortedBy((*api.Task).String, got), sortedBy((*api.Task).String, reference.Recall(tx, nodeID, now)), View{})
	}
}

func judgeDrain(tx store.ReadTx, nodeID, leader string, now time.Time, got Drain) {
	if judged {
		want, _ := reference.DrainOf(tx, nodeID, leader, now)
		same("DrainOf", fmt.Sprint(got), fmt.Sprint(want), View{})
	}
}

func judgeHistory(views map[string]View, room int64, now time.Time, changes *[]Change) {
	if !judged {
		return
	}
	old := map[string]reference.View{}
	for id, v := range views {
		old[id] = reference.View{Service: v.Service, Tasks: v.Tasks, Nodes: v.Nodes, Cluster: v.Cluster}
	}
	var got, want []*api.Task
	for _, c := range *changes {
		got = append(got, c.Delete...)
	}
	for _, c := range reference.PlanHistory(old, room, now) {
		want = append(want, c.Delete...)
	}
	same("the history", sortedBy(idOf, got), sortedBy(idOf, want), View{})
}

func judgeReads(tx store.ReadTx, serviceID string) {
	if !judged {
		return
	}
	v, now := view.Of(tx, serviceID, ""), time.Now()
	same("Revisions", rollout.Revisions(snapshot.New(v, now)), reference.RevisionsAt(tx, serviceID, now), v)
	same("CanariesOf", fmt.Sprint(CanariesOf(v.Service, v.Tasks, v.Nodes)), fmt.Sprint(reference.CanariesOf(v.Service, v.Tasks, v.Nodes)), v)
	same("BudgetOf", fmt.Sprint(BudgetOf(v.Service, v.Tasks, now)), fmt.Sprint(reference.BudgetOf(v.Service, v.Tasks, now)), v)
	same("FailedFirstJob", FailedFirstJob(tx, v.Service), reference.FailedFirstJob(tx, v.Service), v)
}

func judgeUpdate(tx store.Tx, updated *api.Service, kind api.UpdateServiceRequest_Rollback, now time.Time) func(*error) {
	if !judged {
		return func(*error) {}
	}
	v, want := view.Of(tx, updated.ID, ""), updated.Copy()
	dry, wantErr := reference.Record(tx, func() error { return reference.StoreUpdate(tx, want, kind, now) })
	return func(err *error) {
		if *err != nil || wantErr != nil {
			same("the error of StoreUpdate", wantErr == nil || errors.Is(*err, wantErr), true, v)
			return
		}
		want.Meta = updated.Meta
		same("StoreUpdate", updated.String(), want.String(), v)
		if dry.History != nil {
			got, want := revision.Read(tx, updated).Current(), dry.History.Current()
			same("the revision", fmt.Sprint(got.Number, got.Outcome, got.Reason), fmt.Sprint(want.Number, want.Outcome, want.Reason), v)
		}
	}
}

func judgePromote(tx store.Tx, serviceID string, now time.Time) func(*error) {
	return judgeWrite(tx, serviceID, now, reference.Promote)
}

func judgeAbandon(tx store.Tx, serviceID string, now time.Time) func(*error) {
	return judgeWrite(tx, serviceID, now, reference.AbandonMigration)
}

func judgeWrite(tx store.Tx, serviceID string, now time.Time, old func(store.Tx, string, time.Time) error) func(*error) {
	if !judged {
		return func(*error) {}
	}
	v := view.Of(tx, serviceID, "")
	dry, wantErr := reference.Record(tx, func() error { return old(tx, serviceID, now) })
	return func(err *error) {
		same("the error", fmt.Sprint(*err), fmt.Sprint(wantErr), v)
		for _, want := range dry.Change.Update {
			got := storepeek.Task(tx, want.ID)
			want.Meta = got.Meta
			same("the task", got.String(), want.String(), v)
		}
		if want := dry.Change.Service; want != nil {
			same("the status", storepeek.Service(tx, serviceID).UpdateStatus.String(), want.UpdateStatus.String(), v)
		}
	}
}
