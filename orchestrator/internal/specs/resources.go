// SPDX-License-Identifier: BSD-2-Clause

package specs

import (
	"cmp"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/placement"
)

// Limits returns the limits of a spec that can change while a task runs.
func Limits(spec *api.TaskSpec) (l taskstate.Limits) {
	if r := spec.Resources; r != nil && r.Limits != nil {
		l.MemoryBytes, l.NanoCPUs = r.Limits.MemoryBytes, r.Limits.NanoCPUs
	}
	if c := spec.GetContainer(); c != nil {
		l.Pids = c.PidsLimit
	}
	return l
}

// SetLimits changes those limits.
func SetLimits(spec *api.TaskSpec, l taskstate.Limits) {
	spec.Resources = cmp.Or(spec.Resources, &api.ResourceRequirements{})
	spec.Resources.Limits = &api.Resources{MemoryBytes: l.MemoryBytes, NanoCPUs: l.NanoCPUs}
	if c := spec.GetContainer(); c != nil {
		c.PidsLimit = l.Pids
	}
}

// Resized returns a copy of a task with the limits and reservations of a spec.
func Resized(t *api.Task, spec *api.TaskSpec) *api.Task {
	t = t.Copy()
	SetLimits(&t.Spec, Limits(spec))
	t.Spec.Resources = spec.Resources.Copy()
	return t
}

// resourcesDiffer reports whether a task has other limits or reservations than a spec.
func resourcesDiffer(t *api.Task, spec *api.TaskSpec) bool {
	return Limits(&t.Spec) != Limits(spec) || Reserved(&t.Spec) != Reserved(spec)
}

// Amount is a reservation of memory and CPU.
type Amount struct{ Bytes, NanoCPUs int64 }

// Minus returns the difference of two amounts.
func (a Amount) Minus(b Amount) Amount { return Amount{a.Bytes - b.Bytes, a.NanoCPUs - b.NanoCPUs} }

// Reserved returns the reservation of a spec.
func Reserved(spec *api.TaskSpec) Amount {
	cpus, memory := placement.Reservation(spec)
	return Amount{Bytes: memory, NanoCPUs: cpus}
}

// Growth returns by how much a spec reserves more than an earlier one.
func Growth(before, after *api.TaskSpec) Amount { return Reserved(after).Minus(Reserved(before)) }
