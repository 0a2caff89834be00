// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"fmt"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/traits"
	"satld/internal/store/records"
	"satld/orchestrator/task"
)

// handover returns a placement that waits while a task would write to data that another service has given up, but still
// has open. Otherwise it returns at. The node makes the same check, but knows neither the tasks that have yet to be told
// to stop, nor those that write to the same file server from another node.
func (p *volumePlacer) handover(t *api.Task, at placement) placement {
	if at.wait != "" {
		return at
	}
	for _, o := range p.writers {
		n := p.nodes[o.NodeID]
		if o.ServiceID == t.ServiceID || n == nil {
			continue
		}
		elsewhere := at.nodeID != "" && at.nodeID != o.NodeID
		for _, data := range p.describe(t).TakesFrom(p.describe(o), traits.Description{}) {
			otherCopy := elsewhere && data.Place == traits.OnNode
			if otherCopy || p.stillWants(o.ServiceID, data) || p.hasWritten(t.ServiceID, data) {
				continue
			}
			if n.Status.State == api.NodeStatus_DOWN {
				if first := p.unreportedBy(o, t); at.nodeID == "" && first.wait != "" {
					return first // t would create a second, empty volume
				}
				continue
			}
			wait := fmt.Sprintf("%s is still used on node %s by task %s, which has to end first. If it waits too, stop its service", data, p.host(o.NodeID), task.Name(o))
			return placement{volume: data.Mount.Source, wait: wait}
		}
	}
	return at
}

// describe describes a task with the settings of its service, if that exists.
func (p *volumePlacer) describe(t *api.Task) traits.Description {
	s := p.dirs.services[t.ServiceID]
	if s == nil {
		return traits.OfTask(t)
	}
	spec := s.Spec
	spec.Task = t.Spec
	return traits.OfService(&spec, t)
}

// stillWants reports whether a service goes on writing to data, which is then shared by design.
func (p *volumePlacer) stillWants(serviceID string, data traits.Data) bool {
	s := p.dirs.services[serviceID]
	if s == nil || facts.Stopped(&s.Spec) {
		return false
	}
	return traits.OfService(&s.Spec).Writes(data)
}

// hasWritten reports whether the last task of a service has already had data open.
func (p *volumePlacer) hasWritten(serviceID string, data traits.Data) bool {
	ran := filter(p.all, func(t *api.Task) bool { return t.ServiceID == serviceID && mayHaveRun(t) })
	return len(ran) > 0 && traits.OfTask(slices.MaxFunc(ran, records.OldestFirst)).Writes(data)
}
