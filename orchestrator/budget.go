// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
)

// DefaultDelay is the restart delay of a spec that sets none.
const DefaultDelay = restart.DefaultDelay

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
