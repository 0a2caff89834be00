// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/reason"
)

// DefaultDelay is the restart delay of a spec that sets none, as in SwarmKit.
// An explicit 0 means no delay.
const DefaultDelay = 5 * time.Second

// MaxWindowed is the highest MaxAttempts that works together with a window,
// because each task carries the times of its slot's failures. Higher values are
// treated as this one.
const MaxWindowed = 1024

// policy is a restart policy with defaults applied.
type policy struct {
	condition api.RestartPolicy_RestartCondition
	delay     time.Duration
	max       uint64        // 0: unlimited
	window    time.Duration // 0: the lifetime of the spec version
	backoff   Backoff
}

func policyOf(t *api.Task) policy {
	p := policy{condition: swarm.RestartCondition(t), delay: DefaultDelay, backoff: BackoffOf(t.ServiceAnnotations.Labels)}
	r := t.Spec.Restart
	if r == nil {
		return p
	}
	p.delay = duration(r.Delay, DefaultDelay)
	p.max = r.MaxAttempts
	p.window = duration(r.Window, 0)
	if p.window > 0 {
		p.max = min(p.max, MaxWindowed)
	}
	return p
}

// endReason returns the value of LabelEnd for a task that ended, or "" if the
// policy allows a successor. It does not look at the budget.
func (p policy) endReason(t *api.Task) string {
	switch {
	case p.condition == api.RestartOnNone:
		return "none"
	case p.condition == api.RestartOnFailure && t.Status.State == api.TaskStateCompleted:
		return "complete"
	}
	return ""
}

// tally counts what is used of a slot's restart budget. Each task hands it to
// its successor, in labels.
type tally struct {
	count uint64      // replacements caused by failures
	times []time.Time // of the failures that the window still needs
	inRow uint64      // failures since a task last ran long enough to reset the back-off
}

func tallyOf(t *api.Task) tally {
	return tally{count: labelNumber(t, LabelCount), times: labelTimes(t), inRow: labelNumber(t, labelInRow)}
}

// used returns how many attempts count at a given time: those whose failure
// lies within the window, or all if the policy has no window.
func (t tally) used(p policy, at time.Time) uint64 {
	if p.window == 0 {
		return t.count
	}
	used := uint64(0)
	for _, failure := range t.times {
		if failure.After(at.Add(-p.window)) {
			used++
		}
	}
	return used
}

// exhausted reports whether a failure at a given time allows no further
// attempt.
func (t tally) exhausted(p policy, at time.Time) bool {
	return p.max > 0 && t.used(p, at) >= p.max
}

// plus returns the tally after one more attempt, caused by a failure at a given
// time.
func (t tally) plus(p policy, at time.Time) tally {
	out := tally{count: t.count + 1}
	if p.backoff.Max > 0 {
		out.inRow = t.inRow + 1
	}
	if p.max == 0 || p.window == 0 {
		return out
	}
	for _, failure := range t.times {
		if failure.After(at.Add(-p.window)) {
			out.times = append(out.times, failure)
		}
	}
	out.times = append(out.times, at)
	if extra := len(out.times) - MaxWindowed; extra > 0 {
		out.times = out.times[extra:]
	}
	return out
}

func (t tally) write(to *api.Task) {
	if t.count > 0 {
		setLabel(to, LabelCount, strconv.FormatUint(t.count, 10))
	}
	if t.inRow > 0 {
		setLabel(to, labelInRow, strconv.FormatUint(t.inRow, 10))
	}
	if len(t.times) > 0 {
		setLabel(to, LabelTimes, formatTimes(t.times))
	}
}

// describeBudget describes a used-up budget: "3 attempts in 1m".
func describeBudget(p policy) string {
	text := fmt.Sprintf("%d attempts", p.max)
	if p.max == 1 {
		text = "1 attempt"
	}
	if p.window > 0 {
		text += " in " + shortDuration(p.window)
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

// markedExhausted reports whether a task's error has the note that its slot's budget is exhausted.
func markedExhausted(t *api.Task) bool { return reason.BudgetExhausted.In(t.Status.Err) }

// markExhausted adds the note.
func markExhausted(t *api.Task) {
	if !markedExhausted(t) {
		t.Status.Err = strings.TrimPrefix(fmt.Sprintf("%s %v%s)", t.Status.Err, reason.BudgetExhausted, label(t, LabelExhausted)), " ")
	}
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
		p, t := policyOf(last), tallyOf(last)
		b := SlotBudget{
			Slot: sl.key.number, NodeID: sl.key.node, TaskID: last.ID,
			Used: t.used(p, now), Total: t.count, Max: p.max, Window: p.window,
		}
		if b.Reason, b.Exhausted = Exhausted(last); b.Exhausted {
			b.Used = max(b.Used, b.Max) // an exhausted budget does not recover with time
		}
		out = append(out, b)
	}
	return out
}
