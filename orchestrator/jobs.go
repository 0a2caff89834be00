// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// planJob stops the tasks of a job that must be replaced for their volumes or constraints. SwarmKit creates
// their successors when it sees the service change.
func planJob(v View, now time.Time) []Change {
	change := Change{Reason: "job must leave its node"}
	for _, t := range v.Tasks {
		if !ended(t) && t.DesiredState <= api.TaskStateCompleted && (label(t, LabelVolumeLost) != "" || v.misplaced(t)) {
			change.Update = append(change.Update, stop(t, now))
		}
	}
	if len(change.Update) == 0 {
		return nil
	}
	change.Service = v.Service.Copy()
	return []Change{change}
}

// drainJob lets the tasks of a job that have started on a draining node finish until the
// deadline, and stops the others. SwarmKit creates their successors when it sees the service change.
func drainJob(v View, now time.Time) (changes []Change, next time.Time) {
	var stopped []*api.Task
	for _, t := range v.Tasks {
		begin := labelTime(t, labelDraining)
		switch {
		case !occupies(t) || t.DesiredState > api.TaskStateCompleted:
		case !draining(v.Nodes[t.NodeID]):
			if !begin.IsZero() {
				changes = append(changes, unmarkDraining(t))
			}
		case t.Status.State < api.TaskStateStarting || !v.drainEnd(t, now).After(now):
			stopped = append(stopped, stop(t, now))
		case begin.IsZero() || begin.After(now): // the latter if the clock was set back
			changes = append(changes, markDraining(t, now))
		default:
			next = earliest(next, v.drainEnd(t, now))
		}
	}
	if len(stopped) > 0 {
		changes = append(changes, Change{Reason: "job's node is drained", Update: stopped, Service: v.Service.Copy()})
	}
	return changes, next
}
