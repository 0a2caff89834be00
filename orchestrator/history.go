// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/limits"
)

// planHistory deletes the oldest history of all services until the rest takes at most room
// bytes. SwarmKit's reaper only counts tasks per slot, up to any number that the cluster's
// spec or MaxAttempts names, and never deletes those of replicated jobs.
func planHistory(views map[string]View, room int64) (changes []Change) {
	var history []*api.Task
	for _, v := range views {
		if v.Service != nil {
			history = append(history, historyOf(v)...)
		}
	}
	slices.SortFunc(history, newestFirst)
	for _, t := range history {
		if room -= limits.Stored(t); room < 0 {
			changes = append(changes, Change{Reason: "task history is full", Delete: []*api.Task{t}})
		}
	}
	return changes
}

// historyOf returns the tasks of a service that no decision depends on. A slot needs its newest
// task for the restart budget, and the newest one with a node to return to its volumes.
func historyOf(v View) (history []*api.Task) {
	job := v.Service.Spec.GetReplicatedJob()
	for _, sl := range slotsOf(v) {
		placed := slices.IndexFunc(sl.tasks, func(t *api.Task) bool { return t.NodeID != "" })
		unused := job != nil && sl.key.number >= job.TotalCompletions
		for i, t := range sl.tasks {
			if (unused || i != 0 && i != placed) && retired(t, v.Service) {
				history = append(history, t)
			}
		}
	}
	return history
}

// retired reports whether a task does not run, never will, and is no result of a job's current run.
func retired(t *api.Task, s *api.Service) bool {
	if t.DesiredState >= api.TaskStateShutdown {
		return ended(t) || t.NodeID == ""
	}
	return ended(t) && t.JobIteration != nil && s.JobStatus != nil && *t.JobIteration != s.JobStatus.JobIteration
}
