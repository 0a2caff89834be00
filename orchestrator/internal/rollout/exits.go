// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/defaults"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/task"
)

// This file says what the end of a task means for a rollout.

// RecordEnd marks a task that has ended by itself as proven or failed, if a rollout still watches its slot. It reports
// whether that failure causes a rollback, which then replaces the task.
func RecordEnd(s *snapshot.Snapshot, d *snapshot.Draft) (rollback bool) {
	t := d.Base
	failsLate := t.Status.State == api.TaskStateFailed && snapshot.StaysWatched(t)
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
	tooLittleEvidence := firstCrashWithData(s, t)
	if tooLittleEvidence && task.End(t.Task) == taskstate.NoEnd {
		// Its successor decides, and so must not inherit a proof.
		d.State.Rollout.ProvenAt = time.Time{}
		return false
	}
	d.State.Rollout.Fail(s.Rollout.ID)
	return !tooLittleEvidence && rollsBack(s, t.Slot)
}

// wasMeantToEnd reports whether a task has done its work, and is no server that fails to stay in the foreground.
func wasMeantToEnd(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if t.Status.State != api.TaskStateCompleted {
		return false
	}
	publishes := t.Endpoint != nil && len(t.Endpoint.Ports) > 0
	switch task.End(t.Task) {
	case taskstate.Completed:
		return !endsServer(s, t)
	case taskstate.NeverRestarted:
		// One with a port was meant to keep serving, unless it is a job.
		return !publishes || traits.TaskLifetime(t.Task).IsJob()
	}
	return !publishes && s.HasPreset() && isWorker(t)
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
		return o.Status.State == api.TaskStateCompleted && !o.Unproven()
	})
	return len(earlier) > 1
}

// endsServer reports whether a task that may have completed replaces one that kept running, in an update that is
// meant to prevent an outage. The new version may fail to stay in the foreground, so its end fails that update.
func endsServer(s *snapshot.Snapshot, t *snapshot.Task) bool {
	guarded := s.Rollout.Config.Action == api.UpdateConfig_ROLLBACK || s.Rollout.Overlaps
	if !guarded || !facts.TaskMayComplete(t.Task) {
		return false
	}
	old := slices.Concat(t.Slot.Live, t.Slot.Tasks).First((*snapshot.Task).HasOlderSpec)
	if old == nil {
		return false
	}
	justFailed := !task.FailingSince(old.Task).IsZero() && task.Since(t.Task).Sub(task.StartedAt(old.Task)) < task.StableAfter
	if justFailed {
		return false // this update may be the repair of a one-time command
	}
	return !task.EndedByItself(old.Task)
}

// guardsData reports whether a failure of a task would cause a rollback that the user has not asked for, although
// the task may have upgraded its data.
func guardsData(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !s.Rollout.Updating() || !s.PresetChose(facts.FailureAction) {
		return false
	}
	d := traits.OfService(&s.Service.Spec, t.Task)
	_, writes := d.Written()
	return writes && d.Order != traits.ChosenStartFirst
}

// firstCrashWithData reports whether the end of a task is too little evidence for a rollback.
// A verdict of its probe is enough, because that takes several failures.
func firstCrashWithData(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !guardsData(s, t) {
		return false
	}
	if t.Status.State == api.TaskStateCompleted {
		return t.Tally().Count == 0
	}
	why := condition.Of(t.Task).Cause
	crashed := why == condition.Exited || why == condition.OutOfMemory
	return crashed && !followsFailure(t.Task, t.Tally())
}

// followsFailure reports whether the last of some restarts may be due to a failure. Only the preset's back-off tells that from exit code 0.
func followsFailure(t *api.Task, restarts restart.Tally) bool {
	if restart.PolicyOf(t).PresetBackoff {
		return restarts.InRow > 0
	}
	return restarts.Count > 0
}

// failedAlone reports whether the restarts of a task by its node, without a leader, fail the rollout.
func failedAlone(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !followsFailure(t.Task, condition.Of(t.Task).Restarts) {
		return false
	}
	return t.Tally().Count > 1 || !guardsData(s, t)
}
