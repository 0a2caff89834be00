// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import "github.com/moby/swarmkit/v2/api"

// planRemoved deletes the tasks that are marked for removal and do not run. SwarmKit's reaper usually
// does that first, but it tries only once: it forgets the tasks of a write that fails.
func planRemoved(views map[string]View) (changes []Change) {
	for _, v := range views {
		for _, t := range v.Tasks {
			if t.DesiredState == api.TaskStateRemove && (t.Status.State < api.TaskStateAssigned || t.Status.State >= api.TaskStateCompleted) {
				changes = append(changes, Change{Reason: "removed task has ended", Delete: []*api.Task{t}})
			}
		}
	}
	return changes
}
