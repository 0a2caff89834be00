// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"cmp"
	"slices"

	"satld/internal/model/condition"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
)

// advance continues the replacement in each slot that has a new task, and stops the tasks that a slot has too many.
func advance(s *snapshot.Snapshot) (intents []intent.Intent) {
	turns := turnsLeft(s)
	for _, p := range s.Progress() {
		for _, t := range p.Duplicates { // not created by this orchestrator
			stop := intent.StopOf(cause.Duplicate, t)
			stop.With.Unchanged = snapshot.List{p.New}
			intents = append(intents, stop)
		}
		if p.New == nil && len(p.Old) > 0 && p.HasCompleted() {
			intents = append(intents, intent.StopOf(cause.Completed, p.Old...))
			continue
		}
		if stops := superseded(s, p, p.Old.First(isDependable)); len(stops) > 0 {
			intents = append(intents, stops...)
			continue
		}
		if !p.AwaitsProof() {
			intents = append(intents, forgetPredecessor(s, p)...)
			continue
		}
		r := replacing(s, p)
		if p.New.Unproven() && p.Old.Runs() && !updatesAtOnce(s, p) {
			r.Turns = &turns
		}
		intents = append(intents, r)
	}
	return intents
}

// forgetPredecessor clears Rollout.Replaces once that task and the rollout have ended. Until then the node of the
// new task watches whether it struggles.
func forgetPredecessor(s *snapshot.Snapshot, p *snapshot.Progress) []intent.Intent {
	if p.New == nil || p.New.State.Rollout.Replaces == "" || len(p.Stopping) > 0 || s.Rollout.Active() {
		return nil
	}
	d := p.New.Edit()
	d.State.Rollout.Replaces = ""
	return []intent.Intent{intent.Update("old task has ended", d)}
}

// replacing returns the replacement in a slot.
func replacing(s *snapshot.Snapshot, p *snapshot.Progress) intent.Replace {
	r := intent.Replace{Cause: cause.Update, Slot: p.Slot, Old: p.Old, Next: p.New}
	if s.Canaries.Holds {
		r.Cause = cause.Canary
	}
	return r
}

// turnsLeft returns in how many more slots a running task may be stopped before its successor is proven. The
// parallelism limits that. Slots that a superseded rollout or a drain disrupted count as well.
//
// For example, 5 replicas have a parallelism of 2. An earlier update has stopped the task of slot 1, and
// its successor is not proven. A drain has stopped that of slot 2, whose successor is starting. No turn is left until
// one of them is done. If slot 1 fails instead, it no longer counts, and the failure action decides whether the rollout goes on.
func turnsLeft(s *snapshot.Snapshot) int {
	turns := s.Rollout.Config.Parallelism
	if turns == 0 {
		return len(s.Progress())
	}
	for _, p := range s.Progress() {
		if p.Failure == nil && (disrupted(p) || relocating(p.Slot)) {
			turns--
		}
	}
	return turns
}

// disrupted reports whether this rollout, or one that it superseded, stopped
// the slot's serving task and no task has been proven there since. A slot that
// failed in this rollout no longer counts.
func disrupted(p *snapshot.Progress) bool {
	switch {
	case p.Failure != nil || awaitsVolume(p):
		return false
	case p.Old.Runs():
		return false
	case p.New != nil:
		return p.New.Unproven()
	case !p.NotStarted():
		return false
	case len(p.Old) == 0:
		return p.Last().Unproven()
	}
	return p.Old.Any((*snapshot.Task).Unproven)
}

// relocating reports whether a drain has stopped a slot's task, and its successor is still within its time to start.
func relocating(sl *snapshot.Slot) bool {
	return !sl.Live.Runs() && sl.Live.Any(func(t *snapshot.Task) bool { return t.State.Drain.Relocated && !t.Overdue() })
}

// awaitsVolume reports whether a slot is down until its new task gets its volume. That can take days, so other slots are updated meanwhile.
func awaitsVolume(p *snapshot.Progress) bool {
	return p.New != nil && p.New.WaitsForVolume() && !p.Old.Runs()
}

// stalled reports whether the guard holds a slot up. Other slots are updated meanwhile, since only they can change that.
func stalled(s *snapshot.Snapshot, p *snapshot.Progress) bool {
	return len(replacing(s, p).Refusals(s)) > 0
}

// updatesAtOnce reports whether a broken member is updated without its turn. No new task may pass until a majority is new.
func updatesAtOnce(s *snapshot.Snapshot, p *snapshot.Progress) bool {
	mayWork := func(t *snapshot.Task) bool { return t.Runs() && condition.Of(t.Task).Health != condition.Replaceable }
	return s.Quorum().Lost() && !p.Old.Any(mayWork)
}

func isDependable(t *snapshot.Task) bool { return t.Role == snapshot.Serving }

// superseded stops the unproven tasks of earlier updates if another old task stays and serves, or while they wait
// for a node. Otherwise each update that follows quickly would add a task to the slot. stays may be nil.
func superseded(s *snapshot.Snapshot, p *snapshot.Progress, stays *snapshot.Task) (intents []intent.Intent) {
	if len(p.Old) < 2 {
		return nil
	}
	kept := cmp.Or(stays, p.Old.First(func(t *snapshot.Task) bool { return !t.Unproven() }), p.Old[0])
	for _, t := range p.Old.Without(kept).Only((*snapshot.Task).Unproven) {
		mayNeedRoom := p.New != nil && task.FindsNoNode(p.New.Task)
		if s.Rollout.Active() && !mayNeedRoom && slices.Contains(s.LastInNetworks(), t) {
			continue // it stops with the other old task
		}
		waitsForNode := !task.Placed(t.Task) || t.WaitsInPlace()
		if stays != nil || waitsForNode {
			stop := intent.StopOf(cause.Superseded, t)
			stop.ReliesOn, stop.With.Unchanged = stays, snapshot.List{kept}
			intents = append(intents, stop)
		}
	}
	return intents
}

// startSlots begins the replacement in as many further slots as the parallelism allows. Slots that are disrupted already do not wait.
//
// For example, 6 replicas have a parallelism of 2. Slot 1 has a new task that is not proven yet, so one more slot
// begins: slot 5, whose old task is unhealthy, before the ones that serve. If the guard holds slot 1 up, two begin.
func startSlots(s *snapshot.Snapshot) (intents []intent.Intent) {
	if !headStartEnd(s).IsZero() {
		return nil
	}
	var urgent, waiting []*snapshot.Progress
	inFlight := 0
	for _, p := range s.Progress() {
		switch {
		case awaitsVolume(p), stalled(s, p):
		case p.InFlight():
			inFlight++
		case p.NotStarted() && (disrupted(p) || updatesAtOnce(s, p)):
			urgent = append(urgent, p)
		case p.NotStarted():
			waiting = append(waiting, p)
		}
	}
	sortByUrgency(waiting, s.LastInNetworks())
	free, next := freePlaces(s, inFlight+len(urgent))
	intents = append(intents, intent.Wait(next))
	pace := paceOfNext(s)
	for _, p := range append(urgent, waiting[:min(len(waiting), free)]...) {
		r := startSlot(s, p)
		r.Create.State.Rollout.Pace, r.Create.State.Restart.Used = pace, usedByFirstTry(s, p.Slot)
		intents = append(intents, r)
	}
	return intents
}

// sortByUrgency puts the slots first that serve least. Among equals, those on draining nodes come first, and those with a needed task last.
func sortByUrgency(slots []*snapshot.Progress, needed snapshot.List) {
	patience := func(p *snapshot.Progress) int {
		if p.Old.Any(func(t *snapshot.Task) bool { return t.Lingers }) {
			return -1
		}
		if slices.Contains(needed, p.Old.Fittest()) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(slots, func(a, b *snapshot.Progress) int {
		return cmp.Or(cmp.Compare(a.Old.Best(), b.Old.Best()), cmp.Compare(patience(a), patience(b)))
	})
}

// startSlot returns the replacement that creates the new task of a slot.
func startSlot(s *snapshot.Snapshot, p *snapshot.Progress) intent.Replace {
	r := replacing(s, p)
	r.Create = s.NewTask(p.Key)
	if s.Policy.Rollout.Proves && s.Rollout.Overlaps && !s.Canaries.Holds && len(p.Old) > 0 {
		r.Create.State.Rollout.Replaces = cmp.Or(p.Old.First(isDependable), p.Old.Fittest()).ID
	}
	stillWaits := len(p.Last().State.Awaits) > 0
	if stillWaits || s.Migration || specs.EndsByDesign(s.Service, s.View.Tasks) {
		s.Hold(r.Create)
	}
	return r
}
