// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"fmt"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/reason"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
)

// DefaultDelay is the restart delay of a spec that sets none.
const DefaultDelay = restart.DefaultDelay

// endOf returns why a policy gives a task that ended no successor, or NoEnd if it
// allows one. It does not look at the budget.
func endOf(p restart.Policy, t *api.Task) taskstate.End {
	switch {
	case restartsAfterEnd(p, t):
		return taskstate.NoEnd
	case p.Condition == api.RestartOnNone:
		return taskstate.NeverRestarted
	}
	return taskstate.Completed
}

// tallyOf returns what is used of a task's budget: by its predecessors, and by its node without a leader.
func (states taskStates) tallyOf(t *api.Task) restart.Tally {
	return states.stateOf(t).Restart.Used.And(condition.Of(t).Restarts)
}

// exhaust records on a stopped task, and on the change that has it, that its slot's budget is exhausted.
func exhaust(change *Change, stopped *api.Task, p restart.Policy) {
	taskstate.Update(stopped, func(state *taskstate.State) { state.Restart.ExhaustedBudget = describeBudget(p) })
	change.Reason, change.exhaustsBudget = "restart budget exhausted", true
}

// describeBudget describes a used-up budget: "3 attempts in 1m".
func describeBudget(p restart.Policy) string {
	text := fmt.Sprintf("%d attempts", p.Max)
	if p.Max == 1 {
		text = "1 attempt"
	}
	if p.Window > 0 {
		text += " in " + shortDuration(p.Window)
	}
	return text
}

// shortDuration formats a duration without trailing zero units: 1m, not 1m0s.
func shortDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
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
	if !managed(service) {
		return nil
	}
	var out []SlotBudget
	for _, sl := range slotsOf(View{Service: service, Tasks: tasks}, decodeStates(tasks)) {
		last := sl.last()
		if last == nil {
			continue
		}
		state := sl.stateOf(last)
		p, t := restart.PolicyOf(last), sl.tallyOf(last)
		b := SlotBudget{
			Slot: sl.key.number, NodeID: sl.key.node, TaskID: last.ID,
			Used: t.Used(p, now), Total: t.Count, Max: p.Max, Window: p.Window,
		}
		if state.Restart.Exhausted() {
			b.Reason, b.Exhausted = state.Restart.ExhaustedBudget, true
			b.Used = max(b.Used, b.Max) // an exhausted budget does not recover with time
		}
		out = append(out, b)
	}
	return out
}
