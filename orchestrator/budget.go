// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/condition"
	"satld/internal/reason"
	"satld/internal/restart"
)

// DefaultDelay is the restart delay of a spec that sets none.
const DefaultDelay = restart.DefaultDelay

// endReason returns the value of LabelEnd for a task that ended, or "" if the
// policy allows a successor. It does not look at the budget.
func endReason(p restart.Policy, t *api.Task) string {
	switch {
	case p.Allows(t.Status.State == api.TaskStateCompleted):
		return ""
	case p.Condition == api.RestartOnNone:
		return "none"
	}
	return "complete"
}

// tallyOf returns what is used of a task's budget: by its predecessors, and by its node without a leader.
func tallyOf(t *api.Task) restart.Tally {
	return restart.TallyOf(t.Annotations.Labels).And(condition.Of(t).Restarts)
}

func writeTally(t restart.Tally, to *api.Task) {
	if t.Count > 0 {
		setLabel(to, LabelCount, strconv.FormatUint(t.Count, 10))
	}
	if t.InRow > 0 {
		setLabel(to, labelInRow, strconv.FormatUint(t.InRow, 10))
	}
	if len(t.Times) > 0 {
		setLabel(to, LabelTimes, formatTimes(t.Times))
	}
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

// exhaustedReason is the reason of the change that leaves a slot empty because
// its budget is exhausted.
const exhaustedReason = "restart budget exhausted"

// markExhausted returns a task's error with the note that its slot's budget is exhausted.
func markExhausted(t *api.Task) string {
	note := fmt.Sprintf("%v%s)", reason.BudgetExhausted, label(t, LabelExhausted))
	return strings.TrimSpace(strings.TrimSpace(strings.TrimSuffix(t.Status.Err, note)) + " " + note)
}

// Exhausted reports whether a task is the last of a slot whose restart budget
// is exhausted, and how the budget was spent: "3 attempts in 1m".
func Exhausted(t *api.Task) (spent string, ok bool) {
	spent, ok = t.Annotations.Labels[LabelExhausted]
	return spent, ok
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
	for _, sl := range slotsOf(View{Service: service, Tasks: tasks}) {
		last := sl.last()
		if last == nil {
			continue
		}
		p, t := restart.PolicyOf(last), tallyOf(last)
		b := SlotBudget{
			Slot: sl.key.number, NodeID: sl.key.node, TaskID: last.ID,
			Used: t.Used(p, now), Total: t.Count, Max: p.Max, Window: p.Window,
		}
		if b.Reason, b.Exhausted = Exhausted(last); b.Exhausted {
			b.Used = max(b.Used, b.Max) // an exhausted budget does not recover with time
		}
		out = append(out, b)
	}
	return out
}
