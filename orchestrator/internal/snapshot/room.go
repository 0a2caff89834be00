// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/task"
)

// Obstructs reports whether a task holds something on its node that another one waits for.
func Obstructs(t, waiting *Task) bool {
	if t.Node == nil || !task.Occupies(t.Task) {
		return false
	}
	boundElsewhere := waiting.NodeID != "" && waiting.NodeID != t.NodeID
	if boundElsewhere || !specs.Allows(waiting.Spec.Placement, t.Node) {
		return false
	}
	if task.PendingFor(waiting.Task, taskstate.NodeLimitReached) {
		return true
	}
	if task.PendingFor(waiting.Task, taskstate.PortInUse) && sharesHostPort(t.Task, waiting.Task) {
		return true
	}
	return task.PendingFor(waiting.Task, taskstate.NoResources) && t.s.Free.Fits(t.NodeID, specs.Growth(&t.Spec, &waiting.Spec))
}

func sharesHostPort(a, b *api.Task) bool {
	return a.Endpoint != nil && b.Endpoint != nil && slices.ContainsFunc(a.Endpoint.Ports, func(p *api.PortConfig) bool {
		return p.PublishMode == api.PublishModeHost && slices.ContainsFunc(b.Endpoint.Ports, func(q *api.PortConfig) bool {
			return q.PublishMode == p.PublishMode && q.Protocol == p.Protocol && q.PublishedPort == p.PublishedPort
		})
	})
}

// KeepsSlotEmpty reports whether a task that has not started holds what a slot without a running task waits for.
func KeepsSlotEmpty(prepared *Task) bool {
	if prepared.DesiredState != api.TaskStateReady {
		return false
	}
	return slices.ContainsFunc(prepared.s.Slots, func(sl *Slot) bool {
		others := sl.Live
		if sl == prepared.Slot {
			others = others.Without(prepared)
		}
		waiting := others.Fittest()
		return waiting != nil && task.FindsNoNode(waiting.Task) && Obstructs(prepared, waiting)
	})
}
