// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/jobrun"
	"satld/internal/store/limits"
)

// This file deletes tasks. SwarmKit's reaper cannot be used for that: it also deletes the task that has a slot's
// restart budget, and forgets the tasks of a write that fails.

// planRemoved deletes the tasks that are marked for removal and do not run, and the attachments of lost nodes.
func planRemoved(tasks iter.Seq[*api.Task]) (changes []Change) {
	for t := range tasks {
		if t.DesiredState == api.TaskStateRemove && inert(t) || t.ServiceID == "" && t.Status.State == api.TaskStateOrphaned {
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
		if v.Service == nil {
			continue
		}
		limit := tasksPerSlot(v)
		for _, sl := range slotsOf(v, decodeStates(v.Tasks)) {
			history := historyOf(sl, v.Service, now)
			needed := len(sl.tasks) - len(history)
			for i, t := range history {
				if needed+i < limit {
					kept = append(kept, t)
				} else {
					drop(t)
				}
			}
		}
	}
	slices.SortFunc(kept, newestFirst)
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
	case managed(v.Service) && restart != nil && restart.MaxAttempts > 0:
		return int(min(restart.MaxAttempts, math.MaxInt32-1)) + 1
	case v.Cluster != nil && v.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit >= 0:
		return int(min(v.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit, math.MaxInt32))
	}
	return math.MaxInt
}

// historyOf returns the tasks of a slot that no decision depends on, newest first.
func historyOf(sl *slot, s *api.Service, now time.Time) (history []*api.Task) {
	for _, t := range sl.tasks {
		if retired(t, s) {
			history = append(history, t)
		}
	}
	if len(history) == 0 {
		return nil
	}
	job := s.Spec.GetReplicatedJob()
	surplus := job != nil && sl.key.number >= job.TotalCompletions
	if surplus && !jobrun.Current(s, sl.last()) {
		return history
	}
	needed := []*api.Task{
		sl.last(), // has the restart budget
		firstOf(sl.tasks, func(t *api.Task) bool { return !sl.isCanary(t) }),                                                   // that of the version beside a canary
		firstOf(sl.tasks, func(t *api.Task) bool { return sl.unproven(t) && sameVersion(sl.specVersionOf(t), s.SpecVersion) }), // a rollout's outcome
		firstOf(sl.tasks, func(t *api.Task) bool { return t.NodeID != "" }),                                                    // the node with the volumes
	}
	if managed(s) && mayFailAgain(sl.last(), now) { // the status tells a crash loop by it
		needed = append(needed, firstOf(sl.tasks, EndedByItself))
	}
	if !managed(s) { // the last result says whether the job is failing
		needed = append(needed, firstOf(sl.tasks, func(t *api.Task) bool { return ended(t) && !jobrun.Waits(t) }))
		success := firstOf(sl.tasks, func(t *api.Task) bool { return t.Status.State == api.TaskStateCompleted })
		if success != nil && !sameImage(&success.Spec, &s.Spec.Task) {
			needed = append(needed, success) // see migratedEarlier
		}
	}
	return slices.DeleteFunc(history, func(t *api.Task) bool { return slices.Contains(needed, t) })
}

// mayFailAgain reports whether a task follows failures, and has yet to show that they are over.
func mayFailAgain(t *api.Task, now time.Time) bool {
	if FailingSince(t).IsZero() || ended(t) || toldToStop(t) {
		return false
	}
	return t.Status.State < api.TaskStateRunning || now.Sub(StartedAt(t)) < StableAfter
}

// inert reports whether no node runs or prepares a task.
func inert(t *api.Task) bool { return ended(t) || t.Status.State < api.TaskStateAssigned }

// retired reports whether a task does not run, never will, and is no result of a job's current run.
func retired(t *api.Task, s *api.Service) bool {
	if t.DesiredState >= api.TaskStateShutdown {
		return inert(t)
	}
	return ended(t) && !jobrun.Current(s, t)
}
