// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"reflect"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/facts"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/rollout"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// StoreUpdate writes the result of SwarmKit's update of a service, corrected and with its revision. SwarmKit forgets
// the state of a rollout at each update, and makes the old spec the target of a rollback, whatever became of it.
// If the update changes nothing, StoreUpdate writes nothing, and sets updated to the stored service.
func StoreUpdate(tx store.Tx, updated *api.Service, kind api.UpdateServiceRequest_Rollback, now time.Time) error {
	v := view.Of(tx, updated.ID, "")
	if v.Service == nil || v.Service.Meta.Version != updated.Meta.Version {
		return store.ErrSequenceConflict
	}
	if kind == revision.Restore {
		updated.UpdateStatus = rolloutstate.State{Phase: rolloutstate.RollingBack, Trigger: rolloutstate.Requested, StartedAt: now}.Status()
	}
	u := update{Snapshot: snapshot.New(v, now), next: updated, back: kind != api.UpdateServiceRequest_NONE}
	rollout.CarryReplicaID(u.Snapshot, &updated.Spec, u.back)
	u.history = rollout.Revisions(u.Snapshot)
	if current := u.history.Current(); current.FailsSoFar() { // it may still recover, unless the update replaces it
		u.failure, current.Verdict = current.Reason, revision.Verdict{Outcome: revision.RollingOut}
	}
	if !specs.Managed(updated) {
		return u.storeJob(tx, kind)
	}
	if kind != api.UpdateServiceRequest_PREVIOUS && u.needless() {
		*updated = *v.Service.Copy()
		if !u.Rollout.IsRollback() {
			return nil
		}
		updated.UpdateStatus = nil // clients would take the rollback for the outcome of their update
	} else {
		u.noteFailure()
		u.carryStatus()
		u.carryPrevious(kind)
		u.carryReplicas()
		if !facts.Stopped(&updated.Spec) { // or else a rollback would stop the service again
			updated.PreviousSpec = facts.BeforeStop(updated.PreviousSpec)
		}
		u.beginAtOnce()
	}
	if err := u.record().Save(tx, updated.ID); err != nil {
		return err
	}
	return store.UpdateService(tx, updated)
}

// Replaces reports whether an update of a service to a spec would replace any of its tasks, provided that
// nodes accept new limits in place. Those of a stopped or crashed service count if it runs again.
func Replaces(tx store.ReadTx, s *api.Service, spec *api.ServiceSpec) bool {
	v := view.Of(tx, s.ID, "")
	if !specs.Managed(s) {
		return startsRun(v, spec, false)
	}
	wanted := slices.DeleteFunc(slices.Clone(v.Tasks), task.ToldToStop)
	staysEmpty := spec.GetReplicated() != nil && spec.GetReplicated().Replicas == 0
	if len(wanted) == 0 && !staysEmpty {
		last := swarm.NewTask(nil, s, 0, "")
		last.Spec.Placement = spec.Task.Placement // it has no node to keep
		wanted = append(wanted, last)
	}
	return slices.ContainsFunc(wanted, func(t *api.Task) bool {
		return IsOutdated(specs.Resized(t, &spec.Task), &api.Service{Spec: *spec}, v.Nodes[t.NodeID])
	})
}

// update is a client's change of a service.
type update struct {
	*snapshot.Snapshot // before it
	history            revision.History
	next               *api.Service
	back               bool   // a rollback
	failure            string // why the current revision has failed so far, or ""
}

// needless reports whether a stack's deploy repeats the spec, and there is nothing to try again. An unchanged spec is Docker's
// way to resume a paused update, and to give failing tasks a new budget. Outside stacks,
// clients expect a new version from each update.
func (u update) needless() bool {
	if !specs.Stacked(u.Service) || !reflect.DeepEqual(u.Service.Spec, u.next.Spec) {
		return false
	}
	if u.Rollout.Paused() || u.Rollout.Phase == rolloutstate.RollingBack {
		return false
	}
	return !slices.ContainsFunc(u.Slots, u.needsRetry)
}

// needsRetry reports whether a slot has given up on the service's spec, or keeps failing with it.
func (u update) needsRetry(sl *snapshot.Slot) bool {
	t := sl.Last()
	if t == nil || t.Outdated {
		return false
	}
	own := &t.State.Restart
	if t.Completed() && own.End != taskstate.NoEnd {
		return false // it was meant to run once
	}
	if own.Final() {
		return true
	}
	failing := t.Reported != snapshot.Serving && !task.FailingSince(t.Task).IsZero()
	return failing && !u.Rollout.Active()
}

// continues reports whether the update leaves the tasks of an unfinished rollout as they are.
func (u update) continues() bool {
	if u.back || !specs.Managed(u.Service) {
		return false
	}
	aboutToBegin := u.Rollout.Phase == rolloutstate.NotBegun && u.Tasks.Any(func(t *snapshot.Task) bool { return t.Outdated })
	unfinished := u.Rollout.Unfinished() || aboutToBegin
	return unfinished && sameTasks(u.Service, &u.next.Spec)
}

// noteFailure marks the current revision as failed if the update abandons a rollout that has shown no sign of working.
func (u update) noteFailure() {
	current := u.history.Current()
	if current.Outcome != revision.RollingOut || u.continues() {
		return
	}
	if why, failed := u.abandonedFailure(); failed {
		current.Outcome, current.Reason = revision.Failed, why
	}
}

// abandonedFailure reports whether the rollout that the update abandons counts as failed, and why.
func (u update) abandonedFailure() (why string, failed bool) {
	// It may have failed in any rollout of this spec, also in one before a retry.
	hasFailed := func(t *snapshot.Task) bool {
		return t.State.Rollout.Failed() && snapshot.Explained(t) && !t.HasOlderSpec()
	}
	if t := u.Tasks.First(hasFailed); t != nil {
		return task.Describe(t.Task), true
	}
	if !u.Rollout.Active() || u.Tasks.Any(func(t *snapshot.Task) bool { return rollout.Worked(u.Snapshot, t) }) {
		return "", false
	}
	if u.Rollout.HeldByJob() {
		return "it was replaced while it waited for job " + u.Rollout.Job + ": " + u.Rollout.Detail, true
	}
	age := u.Now.Sub(u.Rollout.StartedAt)
	if age <= abandonedAfter {
		return "", false
	}
	return "it was replaced after " + task.ShortDuration(age.Round(time.Second)) + ", before any of its tasks had served", true
}

// abandonedAfter is how long a rollout may go without a serving task, and still be merely superseded by the next update.
const abandonedAfter = 5 * time.Second

// carryStatus lets a hold last until its promotion, and keeps scaling from resuming a failed update.
func (u update) carryStatus() {
	hasFailed := u.Rollout.IsRollback() || u.Rollout.Paused()
	leavesRollout := u.continues() && besideRollout(u.Service, &u.next.Spec)
	awaitsJob := u.Rollout.HeldByJob() // a new start would make the job look like that of an earlier deploy
	if leavesRollout && (hasFailed || awaitsJob) {
		u.next.UpdateStatus = u.Service.UpdateStatus
		return
	}
	if u.Canaries.Holds && !u.back {
		u.next.UpdateStatus = rollout.Beginning(u.Snapshot).Status()
	}
}

// carryPrevious keeps a revision that has failed, or was not promoted, from becoming the target of a rollback.
func (u update) carryPrevious(kind api.UpdateServiceRequest_Rollback) {
	old, current := u.Service, u.history.Current()
	rejected := current.Outcome == revision.Failed || current.Outcome == revision.Holding
	toPrevious := kind == api.UpdateServiceRequest_PREVIOUS
	if rejected && u.back {
		spec, version := specs.Fallback(old, u.history)
		returnsToFallback := spec != nil && revision.Same(spec, &u.next.Spec)
		noTarget := spec == nil || toPrevious
		if noTarget || returnsToFallback { // as after an automatic rollback
			spec, version = nil, nil
		}
		u.next.PreviousSpec, u.next.PreviousSpecVersion = spec, version
		return
	}
	if toPrevious {
		return // SwarmKit's result is right
	}
	ran, runs := facts.BeforeStop(&old.Spec), facts.BeforeStop(&u.next.Spec) // a stop or a start is no change to undo
	repeated := revision.Same(ran, runs) && reflect.DeepEqual(ran.Mode, runs.Mode)
	continuesUpdate := u.continues() && !u.Rollout.IsRollback()
	if repeated || continuesUpdate {
		u.next.PreviousSpec, u.next.PreviousSpecVersion = old.PreviousSpec, old.PreviousSpecVersion
		return
	}
	if rejected || u.needsStable() {
		u.next.PreviousSpec, u.next.PreviousSpecVersion = specs.Fallback(old, u.history)
	}
}

// needsStable reports whether the update supersedes a rollout, and the stable revision must stay the previous spec: for
// canaries, or because its tasks still serve at virtual IPs that neither later spec has (swarmspec.Serving).
func (u update) needsStable() bool {
	stable := u.history.Stable()
	if stable == nil || u.history.Current().Outcome != revision.RollingOut {
		return false
	}
	if specs.WantsCanaries(&u.next.Spec) {
		return true
	}
	return !swarmspec.SameVirtualIPs(stable.Spec, &u.Service.Spec) && !swarmspec.SameVirtualIPs(stable.Spec, &u.next.Spec)
}

// carryReplicas keeps the return from a failed update from undoing more than that update. Scaling since
// the stable revision was a decision of its own.
func (u update) carryReplicas() {
	old, stable := &u.Service.Spec, u.history.Stable()
	if u.back || stable == u.history.Current() {
		return
	}
	wanted := &u.next.Spec
	if !revision.Same(old, wanted) {
		wanted = old
	} else if reflect.DeepEqual(old.Mode, wanted.Mode) {
		return // a retry
	}
	if stable != nil {
		stable.ScaleLike(wanted)
	}
	if previous := u.next.PreviousSpec; previous != nil && !revision.Same(previous, old) {
		u.next.PreviousSpec = revision.ScaledLike(previous, wanted)
	}
}

// beginAtOnce begins a rollout that changes the networks of the service or its mode of resolution. Its status keeps the
// old virtual IPs (swarmspec.Serving), so it must not wait for the orchestrator's next look.
func (u update) beginAtOnce() {
	previous, spec := u.next.PreviousSpec, &u.next.Spec
	if u.next.UpdateStatus != nil {
		return // it has begun
	}
	if previous == nil || !specs.Managed(u.next) {
		return
	}
	sameAddresses := reflect.DeepEqual(previous.Task.Networks, spec.Task.Networks) && reflect.DeepEqual(previous.Endpoint, spec.Endpoint)
	if sameAddresses {
		return
	}
	after := u.View
	after.Service = u.next
	if s := snapshot.New(after, u.Now); rollout.MustBegin(s) {
		u.next.UpdateStatus = rollout.Beginning(s).Status()
	}
}

// record returns the history after the update.
func (u update) record() revision.History {
	before := *u.history.Current()
	h := u.history.Follow(u.next, u.Now)
	current := h.Current()
	if replaced := h.Numbered(before.Number); replaced != current && replaced.Outcome == revision.Superseded && u.failure != "" {
		replaced.Outcome, replaced.Reason = revision.Failed, u.failure
	}
	if current.Outcome == revision.Completed {
		return h
	}
	if !specs.Managed(u.Service) || u.Rollout.Paused() {
		// It may yet work, and until then its tasks or its status tell.
		current.Outcome, current.Reason = revision.RollingOut, ""
		return h
	}
	if !u.back && sameTasks(u.Service, &u.next.Spec) {
		// No rollout will tell.
		current.Outcome, current.Reason = before.Outcome, before.Reason
	}
	return h
}

// besideRollout reports whether a spec with the same tasks differs from a service's only in what a rollout does not concern:
// replicas and labels. An unchanged spec is Docker's way to resume a paused update.
func besideRollout(old *api.Service, spec *api.ServiceSpec) bool {
	before, after := old.Spec.Annotations.Labels, spec.Annotations.Labels
	if reflect.DeepEqual(old.Spec.Mode, spec.Mode) && revision.SameLabels(&old.Spec, spec) {
		return false
	}
	next := &api.Service{Spec: *spec, UpdateStatus: old.UpdateStatus}
	return before[traits.LabelCanaries] == after[traits.LabelCanaries] && specs.RolloutConfig(old) == specs.RolloutConfig(next)
}

// sameTasks reports whether a running task of a service also matches another spec.
func sameTasks(old *api.Service, spec *api.ServiceSpec) bool {
	t := swarm.NewTask(nil, old, 0, "")
	t.Status.State = api.TaskStateRunning // so that new credentials for its image do not count
	return !IsOutdated(t, &api.Service{Spec: *spec}, nil)
}
