// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/swarmspec"
)

// rolloutPlanner moves slots to the current spec, some at a time, and waits
// until each is proven. It pauses the rollout or rolls it back when too many
// fail. Its work in the slots is in rollout_slots.go, and that on failures in rollout_failures.go.
type rolloutPlanner struct {
	*snapshot
	progress []*progress // of the slots that rollouts work on
}

func newRolloutPlanner(s *snapshot) rolloutPlanner {
	return rolloutPlanner{snapshot: s, progress: s.progress()}
}

func (r rolloutPlanner) plan() (changes []Change, next time.Time) {
	if r.rollout.Active() {
		return r.planActive()
	}
	if r.rollout.Paused() {
		return r.planPaused()
	}
	if r.mustBegin() {
		return []Change{r.begin()}, time.Time{}
	}
	// Tasks may still become proven after the end of a rollout.
	return r.advance()
}

// planPaused only stops what earlier rollouts have left.
func (r rolloutPlanner) planPaused() (changes []Change, next time.Time) {
	for _, p := range r.progress {
		stays := r.dependableOld(p)
		if stays == nil && len(p.old) > 1 { // no rollout will prove any of them
			stays = firstOf(p.old, func(t *api.Task) bool {
				proven, at := replacement{snapshot: r.snapshot, slot: p.slot, cause: forUpdate, next: t}.proven()
				next = earliest(next, at)
				return proven && r.standing(t) == onTrial
			})
		}
		changes = append(changes, r.superseded(p, stays)...)
	}
	return append(changes, r.announceGate()...), next
}

// planActive plans a rollout that is under way.
func (r rolloutPlanner) planActive() (changes []Change, next time.Time) {
	changes, deadline := r.failOverdue()
	if len(changes) > 0 {
		return changes, time.Time{}
	}
	if change, tooMany := r.tooManyFailures(); tooMany {
		return []Change{change}, time.Time{}
	}
	changes, proof := r.advance()
	next = earliest(deadline, proof)

	status := r.announceGate()
	if len(status) > 0 || r.gate.closed() {
		// A job holds the update back, or has just released it.
		return append(changes, status...), earliest(r.gate.until, next)
	}
	if r.canaries.holds {
		changes = append(changes, r.placeCanaries()...)
		if len(changes) > 0 {
			return changes, next
		}
		changes, promotion := r.watchCanaries()
		return changes, earliest(promotion, next)
	}
	if r.rollout.InCanaryPhase() {
		// The canary phase has ended without a promotion.
		return []Change{r.announce(r.rollout.Enter(rolloutstate.Updating, ""))}, time.Time{}
	}
	changes = append(changes, r.startSlots()...)
	if len(changes) > 0 {
		return changes, next
	}
	if !slices.ContainsFunc(r.progress, (*progress).unfinished) && !r.awaitsReboot() {
		return []Change{r.complete()}, next
	}
	return r.announceStall(), next
}

// awaitsReboot reports whether a global service's rollout has lost its last slot to a node's shutdown.
func (r rolloutPlanner) awaitsReboot() bool {
	if !isGlobal(r.Service) || len(r.progress) > 0 {
		return false
	}
	return slices.ContainsFunc(r.slots, r.reboots)
}

// reboots reports whether the node of a global service's slot shuts down, and has not been given up.
func (s *snapshot) reboots(sl *slot) bool {
	n := s.Nodes[sl.key.node]
	return n != nil && swarmspec.ShutsDown(n) && !isDown(n)
}

// announceStall keeps the status true to whether the rollout waits for members, or at the last serving task.
func (r rolloutPlanner) announceStall() []Change {
	state := r.rollout.Enter(rolloutstate.Updating, "")
	if r.rollout.IsRollback() {
		state = r.rollout.State
		state.AwaitedMembers = ""
	}
	if i := slices.IndexFunc(r.progress, r.stalled); i >= 0 {
		if member := firstOf(r.progress[i].old, r.holdsQuorum); member != nil {
			state.AwaitedMembers = r.missingMembers(member)
		} else if !r.rollout.IsRollback() {
			state.Phase = rolloutstate.SparingLastTask
		}
	}
	if state.Phase == r.rollout.Phase && state.AwaitedMembers == r.rollout.AwaitedMembers {
		return nil
	}
	return []Change{r.announce(state)}
}

// mustBegin reports whether a rollout has to begin.
func (r rolloutPlanner) mustBegin() bool {
	if r.updateIsHeld() || slices.ContainsFunc(r.progress, (*progress).notStarted) {
		return true
	}
	// Each update clears the status. It also watches the tasks that a superseded one left unproven.
	justUpdated := r.rollout.Phase == rolloutstate.NotBegun
	return justUpdated && slices.ContainsFunc(r.progress, (*progress).awaitsProof)
}

// begin marks a rollout as started.
func (r rolloutPlanner) begin() Change {
	begun := rolloutstate.State{StartedAt: r.now}
	if r.rollout.IsRollback() {
		return r.announce(begun.Enter(rolloutstate.RollingBack, ""))
	}
	if r.canaries.holds {
		return r.announce(beginCanaries(begun))
	}
	return r.announce(begun.Enter(rolloutstate.Updating, ""))
}

// announce returns the change that stores another state of the rollout.
func (r rolloutPlanner) announce(state rolloutstate.State) Change {
	return storeRollout(r.Service.Copy(), state)
}

// storeRollout sets the state of the rollout in a copy of a service, and returns the change that stores it.
func storeRollout(service *api.Service, state rolloutstate.State) Change {
	service.UpdateStatus = state.Status()
	return Change{Reason: state.Message(), Service: service}
}

// complete marks a rollout as finished.
func (r rolloutPlanner) complete() Change {
	failed, total, _ := r.failures()
	state := r.completedState(failed)
	service, outcome, why := r.Service.Copy(), revision.Completed, ""
	if r.rollout.config.tooMany(failed, total) {
		// It went on only because its failure action is to continue.
		service, outcome, why = r.withFallback(), revision.Failed, state.Message()
	} else if len(r.progress) == 0 || !slices.ContainsFunc(r.Tasks, r.provesSpec) {
		outcome = revision.NotRun // scaling may have removed the tasks that the rollout was watching
	}
	change := storeRollout(service, state)
	change.revisions = r.concluding(service, outcome, why)
	return change
}

// provesSpec reports whether a task shows that the service's spec can work.
func (r rolloutPlanner) provesSpec(t *api.Task) bool {
	return r.worked(t) || r.stateOf(t).Rollout.Proven() && !r.isOutdated(t)
}

// completedState returns the state of the rollout once it has finished, with a number of failed slots.
func (r rolloutPlanner) completedState(failed int) rolloutstate.State {
	state := r.rollout.Enter(rolloutstate.Completed, "")
	state.CompletedAt = r.now
	if r.rollout.IsRollback() {
		state.Phase = rolloutstate.RolledBack
	}
	if r.rollout.Trigger == rolloutstate.Automatic {
		// Users still need to know why their update has failed.
		state.Trigger, state.Detail = rolloutstate.Automatic, r.rollout.Detail
	}
	if failed > 0 {
		state.Detail += fmt.Sprintf("; %d of %d slots failed", failed, len(r.progress))
	}
	return state
}
