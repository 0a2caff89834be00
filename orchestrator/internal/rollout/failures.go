// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/defaults"

	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
)

// failOverdue marks new tasks as failed if they missed their start deadline, or their node had to restart them.
// next is the first deadline that is still ahead.
func failOverdue(s *snapshot.Snapshot) (intents []intent.Intent, next time.Time) {
	for _, p := range s.Progress() {
		if !p.InFlight() {
			continue
		}
		if own := &p.New.State.Rollout; own.FailedIn == s.Rollout.ID && own.FailureReason != "" {
			continue // it is marked already
		}
		why, deadline := whyOverdue(s, p.New)
		if why == "" {
			next = loop.Earliest(next, deadline)
			continue
		}
		failed := p.New.Edit()
		failed.State.Rollout.FailureReason = why
		if getsSecondTry(s, p.New) && p.Old.Any(isDependable) {
			failed.State.Rollout.Pace = taskstate.OneByOne
			intents = append(intents, intent.Stop{Cause: cause.FailedSuccessor, Tasks: []*snapshot.Draft{failed}})
			continue
		}
		failed.State.Rollout.Fail(s.Rollout.ID)
		intents = append(intents, intent.Update("task does not start", failed))
	}
	return intents, next
}

// whyOverdue returns why a new task counts as failed although it has not ended, or else its deadline.
func whyOverdue(s *snapshot.Snapshot, t *snapshot.Task) (why string, deadline time.Time) {
	if t.Unproven() && failedAlone(s, t) {
		return "it failed while there was no leader, and was restarted by its node", time.Time{}
	}
	if keepsFlapping(s, t) {
		return "it does not stay healthy for the monitor time: " + t.Status.Err, time.Time{}
	}
	if state := condition.Of(t.Task).Advisory; state.Finding == advisory.Restarts && t.OwesAnswer() && !t.Excused() {
		return state.Text(), time.Time{}
	}
	deadline, limit := t.StartDeadline()
	if s.Reached(deadline) {
		return task.Overdue(t.Task, limit), time.Time{}
	}
	return "", deadline
}

// keepsFlapping reports whether a task that must prove itself is withdrawn long after it should have been proven. Each return
// to traffic begins its window and its deadline again, so neither would end the rollout.
func keepsFlapping(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !t.Unproven() || t.Reported != snapshot.Withdrawn || !s.Policy.Rollout.Proves {
		return false
	}
	if !condition.Of(t.Task).Unhealthy() || t.Excused() {
		return false
	}
	due := loop.Later(task.StartedAt(t.Task), s.Stepped).Add(task.StartBound(t.Task)).Add(s.Rollout.Config.Window)
	return task.Since(t.Task).After(due.Add(task.WithdrawnLimit))
}

// failures counts the slots of a rollout.
//
// For example, 10 replicas have a failure ratio of 0.2. Two failed slots are allowed, and the third takes the failure
// action. With 2 canaries only those count, so the first failure takes it.
type failures struct {
	failed, total int
	last          *snapshot.Task // the task that failed last
}

func countFailures(s *snapshot.Snapshot) (count failures) {
	for _, p := range s.Progress() {
		if p.Failure == nil {
			if p.Attempted || p.Unfinished() {
				count.total++
			}
			continue
		}
		count.total++
		count.failed++
		if count.last == nil || task.Since(p.Failure.Task).After(task.Since(count.last.Task)) {
			count.last = p.Failure
		}
	}
	if s.Canaries.Holds {
		count.total = wantedCanaries(s)
	}
	return count
}

// rollsBack reports whether the rollout is rolled back if this slot fails too.
func rollsBack(s *snapshot.Snapshot, sl *snapshot.Slot) bool {
	config := s.Rollout.Config
	if !s.Rollout.Updating() || config.Action != api.UpdateConfig_ROLLBACK {
		return false
	}
	count := countFailures(s)
	if slices.ContainsFunc(s.Progress(), func(p *snapshot.Progress) bool { return p.Slot == sl && p.Failure == nil }) {
		count.failed++
	}
	if !config.Exceeds(count.failed, count.total) {
		return false
	}
	fallback := withFallback(s).PreviousSpec
	return fallback != nil && s.Conversion(&fallback.Task) == nil
}

// withFallback returns a copy of the service whose previous spec is the one to return to after a failure.
func withFallback(s *snapshot.Snapshot) *api.Service {
	service := s.Service.Copy()
	if !s.Rollout.IsRollback() {
		service.PreviousSpec, service.PreviousSpecVersion = specs.Fallback(service, Revisions(s))
	}
	return service
}

// giveUp takes the rollout's failure action. last is the task that failed last.
func giveUp(s *snapshot.Snapshot, last *snapshot.Task) intent.Write {
	why := fmt.Sprintf("due to failure or early termination of task %s: %s", last.ID, task.Describe(last.Task))
	service := withFallback(s)
	pause := func(why string) intent.Write { return storeState(service, s.Rollout.Enter(rolloutstate.Paused, why)) }
	switch {
	case s.Rollout.IsRollback(): // a rollback is never rolled back
		return storeState(service, s.Rollout.Enter(rolloutstate.RollbackPaused, why))
	case s.Rollout.Config.Action != api.UpdateConfig_ROLLBACK:
		return pause(why)
	case service.PreviousSpec == nil:
		return pause(why + "; there is no previous spec to roll back to")
	case condition.Held(last.Task):
		// Nothing speaks against the new version, and the old one would write to what a backup tool may be copying.
		return pause(why)
	case firstCrashWithData(s, last): // its restart policy allows no second attempt
		return pause(why + "; one crash rolls back no service with data")
	case s.Conversion(&service.PreviousSpec.Task) != nil:
		return pause(why + "; the old version stays stopped, because the new one may have changed its data")
	}
	service.Spec, service.SpecVersion = *service.PreviousSpec, service.PreviousSpecVersion
	service.PreviousSpec, service.PreviousSpecVersion = nil, nil
	CarryReplicaID(s, &service.Spec, true)
	keepRoutesIfTaken(s, &service.Spec)
	rollback := rolloutstate.State{Phase: rolloutstate.RollingBack, Trigger: rolloutstate.Automatic, Detail: why, StartedAt: s.Now}
	write := storeState(service, rollback)
	write.Revisions = s.Concluding(service, revision.Failed, rollback.Message())
	return write
}

// RecordEnd marks a task that has ended by itself as proven or failed, if a rollout still watches its slot. It reports
// whether the task needs no restart, because a rollback or a second try replaces it.
func RecordEnd(s *snapshot.Snapshot, d *snapshot.Draft) (replaced bool) {
	t := d.Base
	failsLate := t.Failed() && snapshot.StaysWatched(t)
	besideOld := t.Slot.Live.Any(func(o *snapshot.Task) bool { return o.Outdated })
	watched := t.Unproven() || besideOld || failsLate
	if !watched || t.Outdated {
		return false
	}
	if wasMeantToEnd(s, t) {
		d.State.Rollout.ProvenAt = s.Now
		return false
	}
	if !s.Rollout.Active() {
		return false
	}
	if getsSecondTry(s, t) {
		d.State.Rollout.Pace = taskstate.OneByOne
		return besideOld // an empty slot gets a restart: see SecondTryAt
	}
	tooLittleEvidence := firstCrashWithData(s, t)
	if (tooLittleEvidence || overlappedEarlier(s, t)) && task.End(t.Task) == taskstate.NoEnd {
		// Its successor decides, and so must not inherit a proof.
		d.State.Rollout.ProvenAt = time.Time{}
		return false
	}
	d.State.Rollout.Fail(s.Rollout.ID)
	return !tooLittleEvidence && rollsBack(s, t.Slot)
}

// overlappedEarlier reports whether an earlier rollout has started a task beside an old one, which this rollout stops first.
// The overlap may be why it has failed, as with a lock on its data, and why the user has changed the order.
func overlappedEarlier(s *snapshot.Snapshot, t *snapshot.Task) bool {
	due := task.StartedAt(t.Task)
	if s.Rollout.Overlaps || !due.Before(s.Rollout.StartedAt) {
		return false
	}
	return t.Slot.Tasks.Any(func(o *snapshot.Task) bool {
		return o.HasOlderSpec() && (o.Runs() || o.State.Stop.OrderedAt.After(due))
	})
}

// wasMeantToEnd reports whether a task has done its work, and is no server that fails to stay in the foreground.
func wasMeantToEnd(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !t.Completed() {
		return false
	}
	publishes := task.IsOffered(t.Task)
	if task.End(t.Task) == taskstate.NoEnd {
		return !publishes && s.Policy.Traffic.WatchesSockets && isWorker(t)
	}
	// One with a port was meant to keep serving, unless it is a job.
	return traits.TaskLifetime(t.Task).IsJob() || !publishes && !endsServer(s, t)
}

// isWorker reports whether a task that has exited with 0, and is restarted, does so by design.
func isWorker(t *snapshot.Task) bool {
	if t.State.Rollout.Proven() {
		return true
	}
	if condition.Of(t.Task).Ran >= restart.Duration(defaults.Service.Update.Monitor, 0) {
		return true // that would have proven it by default
	}
	// A shorter run counts if the slot has been doing the same. One such exit may be from an operator's signal.
	earlier := t.Slot.Tasks.Without(t).Only(func(o *snapshot.Task) bool {
		return o.Completed() && !o.Unproven()
	})
	return len(earlier) > 1
}

// endsServer reports whether a task that has completed replaces one that was meant to keep running. The new version may
// fail to stay in the foreground, so its end fails the update.
func endsServer(s *snapshot.Snapshot, t *snapshot.Task) bool {
	old := slices.Concat(t.Slot.Live, t.Slot.Tasks).First((*snapshot.Task).HasOlderSpec)
	if old == nil {
		return false
	}
	if !old.WasServer() && !runningShowsServer(s, t) {
		return false
	}
	justFailed := !task.FailingSince(old.Task).IsZero() && task.Since(t.Task).Sub(task.StartedAt(old.Task)) < task.StableAfter
	if justFailed {
		return false // this update may be the repair of a one-time command
	}
	return !task.EndedByItself(old.Task)
}

// runningShowsServer reports whether it is evidence enough that the predecessor of a completed task has kept running.
func runningShowsServer(s *snapshot.Snapshot, t *snapshot.Task) bool {
	wouldRollBack := s.Rollout.Config.Action == api.UpdateConfig_ROLLBACK
	if facts.TaskMayComplete(t.Task) { // in an update that is meant to prevent an outage
		return facts.Lasted(t.Task) || wouldRollBack || s.Rollout.Overlaps
	}
	// It may as well have been a long import. A pause can be undone, but a rollback would repeat that.
	return t.MayBeServer() && (!wouldRollBack || t.Slot.Live.Runs())
}

// guardsData reports whether a failure would cause a rollback that the user has not asked for, although the service has data.
func guardsData(s *snapshot.Snapshot) bool { return s.Rollout.Updating() && s.GuardsData() }

// firstCrashWithData reports whether the end of a task is too little evidence for a rollback.
// A verdict of its probe is enough, because that takes several failures.
func firstCrashWithData(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !guardsData(s) {
		return false
	}
	if t.Completed() {
		return t.Tally().Count == 0
	}
	why := condition.Of(t.Task).Cause
	crashed := why == condition.Exited || why == condition.OutOfMemory
	return crashed && !followsFailure(t.Task, t.Tally())
}

// followsFailure reports whether the last of some restarts may be due to a failure. Only a derived back-off tells that from exit code 0.
func followsFailure(t *api.Task, restarts restart.Tally) bool {
	if restart.PolicyOf(t).DerivedBackoff {
		return restarts.InRow > 0
	}
	return restarts.Count > 0
}

// failedAlone reports whether the restarts of a task by its node, without a leader, fail the rollout.
func failedAlone(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !followsFailure(t.Task, condition.Of(t.Task).Restarts) || t.ExcusedBy() != "" {
		return false
	}
	return t.Tally().Count > 1 || !guardsData(s)
}
