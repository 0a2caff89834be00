// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
)

// A new program may convert its files to a format that the old one cannot read, or would damage. This file decides
// whether satld may start the old program again without being asked.

// GuardsData reports whether a service has data, and its user has asked neither for rollbacks nor for two writers.
func (s *Snapshot) GuardsData() bool {
	if !s.Policy.Derived.Has(policy.FailureAction) {
		return false
	}
	d := traits.OfService(&s.Service.Spec, s.View.Tasks...)
	_, writes := d.Written()
	return writes && d.Order != traits.ChosenStartFirst
}

// Conversion is the evidence that the data of a service may no longer fit an earlier spec.
type Conversion struct {
	// First has the first task of each slot that may have changed the data. It lacks those that the history has lost.
	First List
}

// Conversion returns why the program of an earlier spec must not start unasked, or nil if it may.
//
// For example, version 1 has run, version 2 has written and crashed, and version 3 has crashed without a write.
// The data may not fit version 1, and First has the task of version 2.
func (s *Snapshot) Conversion(earlier *api.TaskSpec) *Conversion {
	if !s.GuardsData() {
		return nil
	}
	var c Conversion
	program := specs.ProgramOf(earlier)
	fits := len(s.Slots) > 0 || program == specs.ProgramOf(&s.Service.Spec.Task)
	for _, sl := range s.Slots {
		first, known := sl.firstWriterAfter(program)
		if first != nil && first.runsBeside(program) {
			continue
		}
		if first != nil {
			c.First = append(c.First, first)
		}
		fits = fits && known && first == nil
	}
	if fits {
		return nil
	}
	return &c
}

// firstWriterAfter returns the first task that may have changed the slot's data since a program has last run there, or
// nil. known is false if tasks that the history has lost may have changed it too.
func (sl *Slot) firstWriterAfter(program taskstate.Program) (first *Task, known bool) {
	known = true
	for _, t := range sl.Tasks {
		if specs.ProgramOf(&t.Spec) != program {
			known = t.State.Rollout.DataFits == program // it stands for the tasks before it
			leftUntouched := t.Reported == Ended && condition.Of(t.Task).Untouched
			if mayHaveRun(t) && !leftUntouched {
				first = t
			}
		} else if mayHaveRun(t) {
			return first, true
		}
	}
	return first, known
}

// runsBeside reports whether a program still runs on the data of a task, so that another copy of it risks nothing new.
func (t *Task) runsBeside(program taskstate.Program) bool {
	hasOwn := func(d traits.Data) bool { return d.Exclusive() && d.Sharing == traits.Own }
	if slices.ContainsFunc(traits.OfTask(t.Task).Data, hasOwn) {
		return false
	}
	return t.s.Tasks.Any(func(o *Task) bool {
		return o.NodeID == t.NodeID && o.Runs() && !task.ToldToStop(o.Task) && specs.ProgramOf(&o.Spec) == program
	})
}

func mayHaveRun(t *Task) bool {
	if t.Reported == Ended {
		return t.Status.GetContainer() != nil && t.Status.State != api.TaskStateRejected || t.Status.State == api.TaskStateOrphaned
	}
	return task.Placed(t.Task) && !task.ToldToWait(t.Task)
}

// describeData sets taskstate.Rollout.DataOf and DataFits of a new task of the service's spec.
func (s *Snapshot) describeData(t *Draft, key Key) {
	if s.Rollout.IsRollback() || !s.Policy.Derived.Has(policy.FailureAction) {
		return
	}
	i := slices.IndexFunc(s.Slots, func(sl *Slot) bool { return sl.Key == key })
	if i < 0 {
		return
	}
	owner, program := s.Slots[i].dataOwner()
	if owner == "" || program == specs.ProgramOf(&t.Spec) || !s.GuardsData() {
		return
	}
	t.State.Rollout.DataOf = owner
	if first, known := s.Slots[i].firstWriterAfter(program); first == nil && known {
		t.State.Rollout.DataFits = program
	}
}

// dataOwner returns the last task that has served in the slot before the attempts of an update, and its program if that is known.
func (sl *Slot) dataOwner() (id string, _ taskstate.Program) {
	for _, t := range sl.Tasks {
		if own := &t.State.Rollout; own.DataOf != "" && !own.Proven() {
			return own.DataOf, own.DataFits
		}
		if mayHaveRun(t) && task.Served(t.Task) {
			return t.ID, specs.ProgramOf(&t.Spec)
		}
	}
	return "", ""
}
