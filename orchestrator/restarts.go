// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/reason"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/rollout"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
)

// planRestarts gives each task that ended or lost its node one successor, and starts successors when they are due.
func planRestarts(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, sl := range s.Slots {
		if !sl.Surplus { // or else it is about to be removed
			intents = append(append(intents, planSlot(s, sl)...), restoreBudgetNote(sl)...)
		}
	}
	return intents
}

func planSlot(s *snapshot.Snapshot, sl *snapshot.Slot) (intents []intent.Intent) {
	mayStart := true
	for _, t := range sl.Live {
		switch {
		case t.Moves(): // planMoves decides about it
		case task.StoppedByItself(t.Task):
			intents, mayStart = append(intents, restartOf(s, t)), false
		case t.Role == snapshot.Ended, t.Lost != cause.None:
			lost := intent.Replace{Cause: cmp.Or(t.Lost, cause.NodeLost), Deadline: s.Now, Slot: sl, Old: snapshot.List{t}}
			intents, mayStart = append(intents, lost), false
		case mayStart && !t.ToldToRun():
			if waits, next := startWaits(s, t); waits {
				intents = append(intents, intent.Wait(next))
			} else {
				intents, mayStart = append(intents, startOf(s, t)), false // one start at a time in a slot
			}
		}
	}
	return intents
}

// startWaits reports whether a task in desired state READY must not start yet, and when to look again.
func startWaits(s *snapshot.Snapshot, t *snapshot.Task) (waits bool, next time.Time) {
	if at := rollout.SecondTryAt(s, t); at.After(s.Now) {
		return true, at
	}
	if at := loop.Later(t.DueAt(), t.StopsUntil()); at.After(s.Now) {
		return true, at
	}
	awaitsServices := len(t.State.Awaits) > 0 && len(s.Held) > 0 // see view.DependsOnOthers
	if awaitsServices || blocked(s, t) || rollout.AwaitsMemory(s, t) {
		return true, time.Time{}
	}
	return waitsItsTurn(s, t)
}

// blocked reports whether another live task keeps a waiting one from starting.
func blocked(s *snapshot.Snapshot, t *snapshot.Task) bool {
	earlierRunGoesOn := s.Migration && s.Tasks.Any(func(o *snapshot.Task) bool { return o.Outdated && o.MustFinish() })
	if earlierRunGoesOn {
		return true
	}
	if t.WaitsInPlace() && len(t.Slot.Live)+len(t.Slot.StandIns) > 1 {
		return true
	}
	return t.Slot.Live.Any(func(o *snapshot.Task) bool {
		if o == t || o.Moves() || o.Overlaps(cause.Update) {
			return false
		}
		stopsFirst := o.Outdated && !t.Outdated
		return o.ToldToRun() || stopsFirst
	})
}

// startOf starts a task that waits in desired state READY.
func startOf(s *snapshot.Snapshot, t *snapshot.Task) intent.Write {
	d := t.Edit()
	d.DesiredState, d.State.Awaits, d.State.Placement.InPlace = api.TaskStateRunning, nil, false
	if s.Migration { // its wait for the previous run does not count toward its start deadline
		d.State.Restart.DueAt = s.Now
	}
	return intent.Write{Reason: "restart is due", Update: []*snapshot.Draft{d}, Unchanged: t.Slot.Tasks.Without(t)}
}

// restartOf replaces a task that ended by itself, if its restart policy and budget allow that.
//
// For example, the policy has a delay of 5 s and allows 2 attempts. A task that crashes at 0 s gets a successor at once,
// which is prepared and starts at 5 s. That crashes too, and so does the next. The slot then stays empty until a new spec.
func restartOf(s *snapshot.Snapshot, t *snapshot.Task) intent.Stop {
	stop := intent.StopOf(cause.Ended, t)
	if task.ToldToWait(t.Task) {
		// It has failed while it was prepared. Without this wait, an image that cannot be pulled would be retried without any delay.
		stop.Deadline = t.DueAt()
	}
	old, policy, used, end := stop.Tasks[0], restart.PolicyOf(t.Task), t.Used(), task.End(t.Task)
	endedAt := task.Since(t.Task)
	counts := !t.Excused() || end != taskstate.NoEnd // a rollout must not go on from a slot that stays empty
	if !counts {
		old.State.Restart.ExcusedBy = t.ExcusedBy()
	}
	if counts && rollout.RecordEnd(s, old) {
		return stop // the rollout replaces the task
	}
	// A paused node keeps the task of a global service, but takes no new one.
	deferred := s.Global && s.Eligible(t.Node) && !s.Accepts(t.Node) && !t.Outdated
	if !deferred && !intent.MayHaveSuccessor(s, t) {
		return stop // the slot stays empty for now
	}
	if end != taskstate.NoEnd {
		old.State.Restart.End = end
		if s.Migration {
			old.ChargeCurrentSpec() // only the next deploy runs it again
		}
		return stop
	}
	if counts && used.Exhausted(policy, endedAt) {
		stop.With.Exhaust(old)
		old.ChargeCurrentSpec()
		old.Status.Err = errorWithBudget(t.Task, old.State.Restart.ExhaustedBudget)
		return stop
	}
	if deferred {
		return stop // the successor follows when the node is active: see deferredTally
	}
	delay := policy.Delay
	if counts {
		delay, used = policy.Next(t.ID, used, t.Completed(), endedAt)
	}
	successor := stop.AddSuccessor(s, old, used, loop.Later(endedAt, t.DueAt()).Add(delay-delaySpentInDoubt(t.Task)))
	if old.State.Restart.ExcusedBy != "" {
		successor.State.Restart.FailingSince = t.State.Restart.FailingSince // it has begun no series of failures
	} else if task.EndedByItself(t.Task) {
		successor.State.Restart.FailingSince = task.FailingSince(t.Task)
	}
	return stop
}

// delaySpentInDoubt returns how much of its restart delay an ended task has already waited for its late probe. That
// time counts for a stand-in too. A delay other than the default stays, because it may be meant for a lock to expire.
func delaySpentInDoubt(t *api.Task) time.Duration {
	c := condition.Of(t)
	stoppedInDoubt := c.Cause == condition.Unhealthy && c.Stalled
	if stoppedInDoubt && restart.PolicyOf(t).Delay == restart.DefaultDelay {
		return restart.DefaultDelay
	}
	return 0
}

// restoreBudgetNote puts the note about an exhausted budget back into the error of a slot's last task. A node
// that repeats its report overwrites it.
func restoreBudgetNote(sl *snapshot.Slot) []intent.Intent {
	last := sl.Last()
	if last == nil || !last.State.Restart.Exhausted() {
		return nil
	}
	noted := last.Edit()
	noted.Status.Err = errorWithBudget(last.Task, last.State.Restart.ExhaustedBudget)
	stopped := last.Role == snapshot.Ended && task.ToldToStop(last.Task)
	if !stopped || noted.Status.Err == last.Status.Err {
		return nil
	}
	return []intent.Intent{intent.Update("restore note about the restart budget", noted)}
}

// errorWithBudget returns a task's error with the note that a budget is exhausted.
func errorWithBudget(t *api.Task, budget string) string {
	note := fmt.Sprintf("%v%s)", reason.BudgetExhausted, budget)
	return strings.TrimSpace(strings.TrimSpace(strings.TrimSuffix(t.Status.Err, note)) + " " + note)
}

// Exhausted reports whether a task is the last of a slot whose restart budget
// is exhausted, and how the budget was spent: "3 attempts in 1m".
func Exhausted(t *api.Task) (spent string, ok bool) {
	state := taskstate.Of(t)
	return state.Restart.ExhaustedBudget, state.Restart.Exhausted()
}

// SlotBudget is the state of one slot's restart budget.
type SlotBudget struct {
	Slot      uint64 // 0 for a global service
	NodeID    string // of a global service's task
	TaskID    string // the slot's newest task
	Used      uint64 // replacements caused by failures that count now; Max if exhausted
	Total     uint64 // replacements caused by failures since the spec changed
	Max       uint64 // MaxAttempts; 0 is unlimited
	Window    time.Duration
	Exhausted bool
	Reason    string // "3 attempts in 1m" if exhausted
}

// BudgetOf returns the restart budget of each slot of a service, in the order
// of the slots. tasks are those of the service, in any order.
func BudgetOf(service *api.Service, tasks []*api.Task, now time.Time) []SlotBudget {
	if !specs.Managed(service) {
		return nil
	}
	var out []SlotBudget
	for _, sl := range snapshot.Bare(View{Service: service, Tasks: tasks}, now).Slots {
		last := sl.Last()
		if last == nil {
			continue
		}
		p, t := restart.PolicyOf(last.Task), last.Tally()
		b := SlotBudget{
			Slot: sl.Number, NodeID: sl.NodeID, TaskID: last.ID,
			Used: t.Used(p, now), Total: t.Count, Max: p.Max, Window: p.Window,
		}
		if own := &last.State.Restart; own.Exhausted() {
			b.Reason, b.Exhausted = own.ExhaustedBudget, true
			b.Used = max(b.Used, b.Max) // an exhausted budget does not recover with time
		}
		out = append(out, b)
	}
	return out
}
