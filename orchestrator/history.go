// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/jobrun"
	"satld/internal/store/limits"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
)

// This file deletes tasks. SwarmKit's reaper cannot be used for that: it also deletes the task that has a slot's
// restart budget, and forgets the tasks of a write that fails.

// planRemoved deletes the tasks that are marked for removal and do not run, and the attachments of lost nodes.
func planRemoved(tasks iter.Seq[*api.Task]) (changes []Change) {
	for t := range tasks {
		if task.MarkedForRemoval(t) && !task.Occupies(t) || t.ServiceID == "" && t.Status.State == api.TaskStateOrphaned {
			changes = append(changes, Change{Reason: "removed task has ended", Delete: []*api.Task{t}})
		}
	}
	return changes
}

// planHistory deletes the oldest history of each slot that has too many tasks, and then that of all services
// until the rest takes at most room bytes.
func planHistory(views map[string]View, room int64, now time.Time) (changes []Change) {
	var kept []*api.Task
	drop := func(t *api.Task) {
		changes = append(changes, Change{Reason: "task history is full", Delete: []*api.Task{t}})
	}
	for _, v := range views {
		if v.Service == nil || !slices.ContainsFunc(v.Tasks, func(t *api.Task) bool { return !task.Occupies(t) }) {
			continue
		}
		limit := tasksPerSlot(v)
		for _, sl := range snapshot.Bare(v, now).Slots {
			history := historyOf(sl, v.Service, now)
			needed := len(sl.Tasks) - len(history)
			for i, t := range history {
				if needed+i < limit {
					kept = append(kept, t.Task)
				} else {
					drop(t.Task)
				}
			}
		}
	}
	slices.SortFunc(kept, task.NewestFirst)
	for _, t := range kept {
		if room -= limits.Stored(t); room < 0 {
			drop(t)
		}
	}
	return changes
}

// tasksPerSlot returns how many tasks a slot keeps. As in Docker, a service's MaxAttempts overrides the cluster's limit.
// Docker has no limit for jobs, but each run keeps a container and its image, which would fill the disk.
func tasksPerSlot(v View) int {
	switch restart := v.Service.Spec.Task.Restart; {
	case specs.Managed(v.Service) && restart != nil && restart.MaxAttempts > 0:
		return int(min(restart.MaxAttempts, math.MaxInt32-1)) + 1
	case v.Cluster != nil && v.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit >= 0:
		return int(min(v.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit, math.MaxInt32))
	}
	return math.MaxInt
}

// historyOf returns the tasks of a slot that no decision depends on, newest first.
func historyOf(sl *snapshot.Slot, s *api.Service, now time.Time) snapshot.List {
	history := sl.Tasks.Only(func(t *snapshot.Task) bool { return retired(t.Task, s) })
	if len(history) == 0 {
		return nil
	}
	mode := s.Spec.GetReplicatedJob()
	surplus := mode != nil && sl.Number >= mode.TotalCompletions
	if surplus && !jobrun.Current(s, sl.Last().Task) {
		return history
	}
	needed := snapshot.List{
		sl.Last(), // has the restart budget
		sl.Tasks.First(func(t *snapshot.Task) bool { return !t.IsCanary() }),                         // that of the version beside a canary
		sl.Tasks.First(func(t *snapshot.Task) bool { return t.Unproven() && t.HasCurrentVersion() }), // a rollout's outcome
		sl.Tasks.First(func(t *snapshot.Task) bool { return t.NodeID != "" }),                        // the node with the volumes
	}
	if sl.Live.Any((*snapshot.Task).Unproven) { // an update is measured by it
		needed = append(needed, sl.Answered())
	}
	if specs.Managed(s) && mayFailAgain(sl.Last(), now) { // the status tells a crash loop by it
		needed = append(needed, sl.Tasks.First(func(t *snapshot.Task) bool { return task.EndedByItself(t.Task) }))
	}
	if !specs.Managed(s) { // the last result says whether the job is failing
		needed = append(needed, sl.Tasks.First(func(t *snapshot.Task) bool { return t.Reported == snapshot.Ended && !jobrun.Waits(t.Task) }))
		success := sl.Tasks.First((*snapshot.Task).Completed)
		if success != nil && !specs.SameImage(&success.Spec, &s.Spec.Task) {
			needed = append(needed, success) // a service that was rolled back may start after it
		}
	}
	return slices.DeleteFunc(history, func(t *snapshot.Task) bool { return slices.Contains(needed, t) })
}

// mayFailAgain reports whether a task follows failures, and has yet to show that they are over.
func mayFailAgain(t *snapshot.Task, now time.Time) bool {
	if task.FailingSince(t.Task).IsZero() || t.Reported == snapshot.Ended || task.ToldToStop(t.Task) {
		return false
	}
	return !t.Runs() || now.Sub(task.StartedAt(t.Task)) < task.StableAfter
}

// retired reports whether a task does not run, never will, and is no result of a job's current run.
func retired(t *api.Task, s *api.Service) bool {
	if task.Canceled(t) {
		return !task.Occupies(t)
	}
	return task.Ended(t) && !jobrun.Current(s, t)
}
