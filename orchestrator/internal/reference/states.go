// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
)

// taskStates has the states of a view's tasks, which are decoded once for all planners.
type taskStates map[*api.Task]*taskstate.State

// blankState is shared by all tasks about which nothing is recorded.
var blankState taskstate.State

func decodeStates(tasks []*api.Task) taskStates {
	states := make(taskStates, len(tasks))
	for _, t := range tasks {
		if len(t.Annotations.Labels) > 0 {
			states[t] = states.stateOf(t)
		}
	}
	return states
}

// stateOf returns the state of a task, which must not be modified. Planners change that of a new
// or copied task, with taskstate.Update or taskstate.With.
func (states taskStates) stateOf(t *api.Task) *taskstate.State {
	if len(t.Annotations.Labels) == 0 {
		return &blankState
	}
	if known := states[t]; known != nil {
		return known
	}
	// A planner has made the task, and may change it again.
	state := taskstate.Of(t)
	return &state
}

// unproven reports whether a task comes from a rollout and is not proven yet.
func (states taskStates) unproven(t *api.Task) bool { return states.stateOf(t).Rollout.Unproven() }

// isCanary reports whether a task is a canary that was not promoted.
func (states taskStates) isCanary(t *api.Task) bool {
	return states.stateOf(t).Rollout.Canary != taskstate.NoCanary
}

// isFinal reports whether the restart policy or the budget gave a task no successor.
func (states taskStates) isFinal(t *api.Task) bool { return states.stateOf(t).Restart.Final() }

// standsIn reports whether a task is to take over from one on a draining node.
func (states taskStates) standsIn(t *api.Task) bool { return states.stateOf(t).Drain.StandsInFor != "" }

// moves reports whether a task is to take over from one on a busier node.
func (states taskStates) moves(t *api.Task) bool { return states.stateOf(t).Rebalance.Replaces != "" }

// replacesAnother reports whether a task is to take over from another one in its slot, in a drain or a move.
func (states taskStates) replacesAnother(t *api.Task) bool {
	return states.standsIn(t) || states.moves(t)
}

// volumeLost reports whether a task must be replaced, because its volume moves or is on another node.
func (states taskStates) volumeLost(t *api.Task) bool { return states.stateOf(t).Volume.Lost() }
