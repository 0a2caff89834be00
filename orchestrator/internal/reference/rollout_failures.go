// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
)

// failOverdue marks new tasks as failed if they missed their start deadline, or their node had to restart them.
// next is the first deadline that is still ahead.
func (r rolloutPlanner) failOverdue() (changes []Change, next time.Time) {
	for _, p := range r.progress {
		if !p.inFlight() {
			continue
		}
		own := &r.stateOf(p.new).Rollout
		if own.FailedIn == r.rollout.id && own.FailureReason != "" {
			continue // it is marked already
		}
		if own.Unproven() && r.failedAlone(p.new) {
			changes = append(changes, r.fail(p.new, "it failed while there was no leader, and was restarted by its node"))
			continue
		}
		if r.keepsFlapping(p.new) {
			changes = append(changes, r.fail(p.new, "it does not stay healthy for the monitor time: "+p.new.Status.Err))
			continue
		}
		deadline, limit := p.startDeadline(p.new, r.now)
		if reached(deadline, r.now) {
			changes = append(changes, r.fail(p.new, overdue(p.new, limit)))
			continue
		}
		next = earliest(next, deadline)
	}
	return changes, next
}

// fail marks a task that has not ended as failed in the rollout.
func (r rolloutPlanner) fail(t *api.Task, why string) Change {
	failed := taskstate.With(t, func(state *taskstate.State) {
		state.Rollout.Fail(r.rollout.id)
		state.Rollout.FailureReason = why
	})
	return Change{Reason: "task does not start", Update: []*api.Task{failed}}
}

// overdue describes a task that did not start within its limit.
func overdue(t *api.Task, limit time.Duration) string {
	text := fmt.Sprintf("still %s after %s", strings.ToLower(t.Status.State.String()), shortDuration(limit))
	if t.Status.State == api.TaskStateStarting && t.Status.Err == "" {
		return text + ": it has not passed its probes"
	}
	if condition.Of(t).Unconfirmed && t.Status.Err == "" {
		return text + ": it has not passed its probes again"
	}
	if detail := cmp.Or(t.Status.Err, t.Status.Message); detail != "" {
		text += ": " + detail
	}
	return text
}

// failures counts the slots that failed and all slots of the rollout, and
// returns the task that failed last.
func (r rolloutPlanner) failures() (failed, total int, last *api.Task) {
	for _, p := range r.progress {
		if p.failure == nil {
			if p.attempted || p.unfinished() {
				total++
			}
			continue
		}
		total++
		failed++
		if last == nil || since(p.failure).After(since(last)) {
			last = p.failure
		}
	}
	if r.canaries.holds {
		total = r.wantedCanaries()
	}
	return failed, total, last
}

// rollsBack reports whether the rollout is rolled back if this slot fails too.
func (r rolloutPlanner) rollsBack(key slotKey) bool {
	config := r.rollout.config
	if !r.updating() || config.action != api.UpdateConfig_ROLLBACK {
		return false
	}
	failed, total, _ := r.failures()
	for _, p := range r.progress {
		if p.key == key && p.failure == nil {
			failed++
		}
	}
	return config.exceeds(failed, total) && r.withFallback().PreviousSpec != nil
}

// withFallback returns a copy of the service whose previous spec is the one to return to after a failure.
func (r rolloutPlanner) withFallback() *api.Service {
	service := r.Service.Copy()
	if !r.rollout.IsRollback() {
		service.PreviousSpec, service.PreviousSpecVersion = fallback(service, r.revisions())
	}
	return service
}

// tooManyFailures returns the change that pauses the rollout or rolls it back,
// if more slots failed than allowed.
func (r rolloutPlanner) tooManyFailures() (change Change, tooMany bool) {
	failed, total, last := r.failures()
	if !r.rollout.config.exceeds(failed, total) {
		return Change{}, false
	}
	change = r.giveUp(last)
	change.Unchanged = []*api.Task{last}
	return change, true
}

// giveUp takes the rollout's failure action. last is the task that failed last.
func (r rolloutPlanner) giveUp(last *api.Task) Change {
	why := fmt.Sprintf("due to failure or early termination of task %s: %s", last.ID, describe(last))
	service := r.withFallback()
	if r.rollout.IsRollback() {
		// A rollback is never rolled back.
		return storeRollout(service, r.rollout.Enter(rolloutstate.RollbackPaused, why))
	}
	if r.rollout.config.action != api.UpdateConfig_ROLLBACK {
		return storeRollout(service, r.rollout.Enter(rolloutstate.Paused, why))
	}
	if service.PreviousSpec == nil {
		return storeRollout(service, r.rollout.Enter(rolloutstate.Paused, why+"; there is no previous spec to roll back to"))
	}
	if condition.Held(last) {
		// Nothing speaks against the new version, and the old one would write to what a backup tool may be copying.
		return storeRollout(service, r.rollout.Enter(rolloutstate.Paused, why))
	}
	if r.firstCrashWithData(last) {
		// Its restart policy allows no second attempt.
		return storeRollout(service, r.rollout.Enter(rolloutstate.Paused, why+"; one crash rolls back no service with data"))
	}
	service.Spec, service.SpecVersion = *service.PreviousSpec, service.PreviousSpecVersion
	service.PreviousSpec, service.PreviousSpecVersion = nil, nil
	r.carryReplicaID(&service.Spec, true)
	rollback := rolloutstate.State{Phase: rolloutstate.RollingBack, Trigger: rolloutstate.Automatic, Detail: why, StartedAt: r.now}
	change := storeRollout(service, rollback)
	change.revisions = r.concluding(service, revision.Failed, rollback.Message())
	return change
}
