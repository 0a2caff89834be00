// SPDX-License-Identifier: BSD-2-Clause

// Package rollout plans updates and rollbacks. It moves slots to the service's spec, some at a time, and waits until
// each is proven. When too many fail, it pauses the rollout or rolls it back.
//
// Rules: docs/reference/health/rollouts.md and docs/reference/canaries.md.
package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/guard"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
)

// Plan is the planner of rollouts, and the only one that changes a service.
func Plan(s *snapshot.Snapshot) []intent.Intent {
	if s.Rollout.Active() {
		return planActive(s)
	}
	if s.Rollout.Paused() {
		return planPaused(s)
	}
	if MustBegin(s) {
		return []intent.Intent{announce(s, Beginning(s))}
	}
	// Tasks may still become proven after the end of a rollout.
	return advance(s)
}

// planPaused only stops what earlier rollouts have left.
func planPaused(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, p := range s.Progress() {
		if len(p.Old) < 2 {
			continue
		}
		stays := p.Old.First(isDependable)
		if stays == nil { // no rollout will prove any of them
			stays = p.Old.First(func(t *snapshot.Task) bool {
				proven, at := intent.Replace{Cause: cause.Update, Slot: p.Slot, Next: t}.Proven(s)
				intents = append(intents, intent.Wait(at))
				return proven && t.Role == snapshot.OnTrial
			})
		}
		intents = append(intents, superseded(s, p, stays)...)
	}
	return append(intents, announceGate(s)...)
}

// planActive plans a rollout that is under way.
func planActive(s *snapshot.Snapshot) []intent.Intent {
	failed, deadline := failOverdue(s)
	if len(failed) > 0 {
		return failed
	}
	if count := countFailures(s); s.Rollout.Config.Exceeds(count.failed, count.total) {
		write := giveUp(s, count.last)
		write.Unchanged = snapshot.List{count.last}
		return []intent.Intent{write}
	}
	intents := append(advance(s), intent.Wait(deadline))
	if status := announceGate(s); len(status) > 0 || s.Gate.Closed() {
		// A job holds the update back, or has just released it.
		return append(append(intents, status...), intent.Wait(s.Gate.Until))
	}
	if s.Canaries.Holds {
		watch := func([]guard.Refusal) []intent.Intent { return watchCanaries(s) }
		return append(append(intents, placeCanaries(s)...), intent.Report(watch))
	}
	if s.Rollout.InCanaryPhase() {
		// The canary phase has ended without a promotion.
		return []intent.Intent{announce(s, s.Rollout.Enter(rolloutstate.Updating, ""))}
	}
	conclude := func(refusals []guard.Refusal) []intent.Intent {
		if slices.ContainsFunc(s.Progress(), (*snapshot.Progress).Unfinished) || awaitsReboot(s) {
			return announceRefusals(s, refusals)
		}
		return []intent.Intent{complete(s)}
	}
	return append(append(intents, startSlots(s)...), intent.Report(conclude))
}

// awaitsReboot reports whether a global service's rollout has lost its last slot to a node's shutdown.
func awaitsReboot(s *snapshot.Snapshot) bool {
	return s.Global && len(s.Progress()) == 0 && slices.ContainsFunc(s.Slots, (*snapshot.Slot).Reboots)
}

// MustBegin reports whether a rollout has to begin.
func MustBegin(s *snapshot.Snapshot) bool {
	// Each update clears the status. It also watches the tasks that a superseded one left unproven.
	justUpdated := s.Rollout.Phase == rolloutstate.NotBegun
	return s.UpdateIsHeld() || slices.ContainsFunc(s.Progress(), func(p *snapshot.Progress) bool {
		return p.NotStarted() || justUpdated && p.AwaitsProof()
	})
}

// Beginning returns the first state of a rollout that begins now.
func Beginning(s *snapshot.Snapshot) rolloutstate.State {
	return proceeding(s, rolloutstate.State{StartedAt: s.Now})
}

// proceeding returns a state in the phase in which the rollout begins, or goes on after a wait.
func proceeding(s *snapshot.Snapshot, state rolloutstate.State) rolloutstate.State {
	switch {
	case s.Rollout.IsRollback():
		return state.Enter(rolloutstate.RollingBack, "")
	case s.Canaries.Holds:
		return state.Enter(rolloutstate.StartingCanaries, "starting")
	}
	return state.Enter(rolloutstate.Updating, "")
}

// complete marks a rollout as finished.
func complete(s *snapshot.Snapshot) intent.Write {
	count := countFailures(s)
	state := completedState(s, count.failed)
	provesSpec := func(t *snapshot.Task) bool {
		misdirected := refuses(s, t) && condition.Of(t.Task).Ports.WrongTarget()
		return !misdirected && (Worked(s, t) || t.State.Rollout.Proven() && !t.HasOlderSpec())
	}
	service, outcome, why := s.Service.Copy(), revision.Completed, ""
	if s.Rollout.Config.TooMany(count.failed, count.total) {
		// It went on only because its failure action is to continue.
		service, outcome, why = withFallback(s), revision.Failed, state.Message()
	} else if len(s.Progress()) == 0 || !s.Tasks.Any(provesSpec) {
		outcome = revision.NotRun // scaling may have removed the tasks that the rollout was watching
	}
	write := storeState(service, state)
	write.Revisions = s.Concluding(service, outcome, why)
	return write
}

// completedState returns the state of the rollout once it has finished, with a number of failed slots.
func completedState(s *snapshot.Snapshot, failed int) rolloutstate.State {
	state := s.Rollout.Enter(rolloutstate.Completed, "")
	state.CompletedAt = s.Now
	if s.Rollout.IsRollback() {
		state.Phase = rolloutstate.RolledBack
	}
	if s.Rollout.Trigger == rolloutstate.Automatic {
		// Users still need to know why their update has failed.
		state.Trigger, state.Detail = rolloutstate.Automatic, s.Rollout.Detail
	}
	if failed > 0 {
		state.Detail += fmt.Sprintf("; %d of %d slots failed", failed, len(s.Progress()))
	}
	return state
}

// announce returns the write of another state of the rollout.
func announce(s *snapshot.Snapshot, state rolloutstate.State) intent.Write {
	return storeState(s.Service.Copy(), state)
}

// storeState sets the state of the rollout in a copy of a service, and returns the write of that.
func storeState(service *api.Service, state rolloutstate.State) intent.Write {
	service.UpdateStatus = state.Status()
	return intent.Write{Reason: state.Message(), Service: service}
}

// announceRefusals shows in the status why the guard holds up the first slot that it does: for members, or for the last serving task.
// It also says why an update has slowed down.
func announceRefusals(s *snapshot.Snapshot, refusals []guard.Refusal) []intent.Intent {
	state := s.Rollout.Enter(rolloutstate.Updating, "")
	if s.Rollout.IsRollback() {
		state = s.Rollout.State
		state.AwaitedMembers = ""
	}
	for _, r := range refusals {
		if r.Task.Slot == refusals[0].Task.Slot {
			state.AwaitedMembers = cmp.Or(state.AwaitedMembers, r.AwaitedMembers)
		}
	}
	if len(refusals) > 0 && state.AwaitedMembers == "" && !s.Rollout.IsRollback() {
		state.Phase = rolloutstate.SparingLastTask
	}
	if state.Phase == rolloutstate.Updating && waveHasFailed(s) {
		state.Detail = ": one task at a time, because a wave has failed"
	}
	if state.Phase == s.Rollout.Phase && state.AwaitedMembers == s.Rollout.AwaitedMembers && state.Detail == s.Rollout.Detail {
		return nil
	}
	return []intent.Intent{announce(s, state)}
}

// announceGate keeps the state of an update true to its gate. It returns nothing if it is.
func announceGate(s *snapshot.Snapshot) []intent.Intent {
	if !s.Gate.Closed() && s.Rollout.HeldByJob() {
		return []intent.Intent{announce(s, proceeding(s, s.Rollout.State))}
	}
	if !s.Gate.Closed() {
		return nil
	}
	state := s.Rollout.Enter(rolloutstate.AwaitingJob, s.Gate.Why)
	state.Job = s.Gate.Job
	if s.Gate.Pauses {
		state.Phase = rolloutstate.PausedByJob
	}
	if state.ShownBy(s.Service.UpdateStatus) {
		return nil
	}
	if s.Gate.Pauses {
		return []intent.Intent{storeState(withFallback(s), state)}
	}
	return []intent.Intent{announce(s, state)}
}
