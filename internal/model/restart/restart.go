// SPDX-License-Identifier: BSD-2-Clause

// Package restart has the arithmetic of a service's restart policy: delays and the budget. The leader
// uses it for successors, and a node without a leader for its own tasks.
package restart

import (
	"slices"
	"strconv"
	"strings"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/model/facts"
	"satld/internal/model/policy"
)

// DefaultDelay is the restart delay of a spec that sets none, as in SwarmKit.
// An explicit 0 means no delay.
const DefaultDelay = 5 * time.Second

// MaxWindowed is the highest MaxAttempts that works together with a window,
// because each task carries the times of its slot's failures. Higher values are
// treated as this one.
const MaxWindowed = 1024

// Policy is a restart policy with defaults applied.
type Policy struct {
	Condition api.RestartPolicy_RestartCondition
	Delay     time.Duration
	Max       uint64        // 0: unlimited
	Window    time.Duration // 0: the lifetime of the spec version
	Backoff   Backoff
	// DerivedBackoff is set if satld has chosen the back-off, and not the user.
	DerivedBackoff bool `json:"PresetBackoff,omitempty"`
}

// PolicyOf returns the restart policy of a task.
func PolicyOf(t *api.Task) Policy {
	p := Policy{Condition: swarm.RestartCondition(t), Delay: DefaultDelay, Backoff: BackoffOf(t.ServiceAnnotations.Labels)}
	p.DerivedBackoff = policy.Of(t.ServiceAnnotations.Labels).Derived.Has(policy.MaxDelay)
	r := t.Spec.Restart
	if r == nil {
		return p
	}
	p.Delay = Duration(r.Delay, DefaultDelay)
	p.Max = r.MaxAttempts
	p.Window = facts.RestartWindow(Duration(r.Window, 0))
	if p.Window > 0 {
		p.Max = min(p.Max, MaxWindowed)
	}
	return p
}

// Allows reports whether the policy restarts a task that has completed or failed. It does not look at the budget.
func (p Policy) Allows(completed bool) bool {
	return p.Condition == api.RestartOnAny || p.Condition == api.RestartOnFailure && !completed
}

// Tally counts what is used of a slot's restart budget. Each task hands it to
// its successor, in labels.
type Tally struct {
	Count uint64      `json:",omitzero"` // restarts caused by failures
	Times []time.Time `json:",omitzero"` // of the failures that the window still needs
	InRow uint64      `json:",omitzero"` // failures since a task last ran long enough to reset the back-off
	Last  time.Time   `json:",omitzero"` // of the last failure; labels do not have it
}

// The labels of a task that hold its Tally. Package taskstate writes them.
const (
	LabelCount = "satl.restart.count"
	LabelTimes = "satl.restart.times"
	LabelInRow = "satl.restart.in-a-row"
)

// TallyOf returns what a task has taken over from its predecessors. It ignores invalid labels.
func TallyOf(labels map[string]string) (t Tally) {
	if labels[LabelCount] != "" {
		t.Count, _ = strconv.ParseUint(labels[LabelCount], 10, 64)
		t.InRow, _ = strconv.ParseUint(labels[LabelInRow], 10, 64)
	}
	for field := range strings.FieldsFuncSeq(labels[LabelTimes], func(r rune) bool { return r == ',' }) {
		if ms, err := strconv.ParseInt(field, 10, 64); err == nil {
			t.Times = append(t.Times, time.UnixMilli(ms).UTC())
		}
	}
	return t
}

// And returns the tally with later restarts, whose InRow continues its own.
func (t Tally) And(later Tally) Tally {
	if later.Count == 0 {
		return t
	}
	return Tally{Count: t.Count + later.Count, Times: slices.Concat(t.Times, later.Times), InRow: later.InRow, Last: later.Last}
}

// Used returns how many attempts count at a given time: those whose failure
// lies within the window, or all if the policy has no window.
func (t Tally) Used(p Policy, at time.Time) uint64 {
	if p.Window == 0 {
		return t.Count
	}
	return uint64(len(t.inWindow(p, at)))
}

// inWindow returns the times of the failures that lie within the window that ends at a given time.
func (t Tally) inWindow(p Policy, at time.Time) []time.Time {
	return slices.DeleteFunc(slices.Clone(t.Times), func(failure time.Time) bool { return !failure.After(at.Add(-p.Window)) })
}

// Exhausted reports whether a failure at a given time allows no further
// attempt.
func (t Tally) Exhausted(p Policy, at time.Time) bool {
	return p.Max > 0 && t.Used(p, at) >= p.Max
}

// Plus returns the tally after one more attempt, caused by a failure at a given
// time.
func (t Tally) Plus(p Policy, at time.Time) Tally {
	out := Tally{Count: t.Count + 1, Last: at}
	if p.Backoff.Max > 0 {
		out.InRow = t.InRow + 1
	}
	if p.Max == 0 || p.Window == 0 {
		return out
	}
	out.Times = append(t.inWindow(p, at), at)
	if extra := len(out.Times) - MaxWindowed; extra > 0 {
		out.Times = out.Times[extra:]
	}
	return out
}

// Duration returns unset for an absent or invalid duration.
func Duration(d *gogotypes.Duration, unset time.Duration) time.Duration {
	if d == nil {
		return unset
	}
	out, err := gogotypes.DurationFromProto(d)
	if err != nil || out < 0 {
		return unset
	}
	return out
}

// Always reports whether the tasks of a spec are restarted even after exit code 0, which is the default.
func Always(spec *api.TaskSpec) bool {
	return spec.Restart == nil || spec.Restart.Condition == api.RestartOnAny
}
