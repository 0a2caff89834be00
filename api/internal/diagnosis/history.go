// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/objects"
	"satld/internal/model/rolloutstate"
	"satld/orchestrator/task"
)

// history is the tasks and records in which the cause of one event may be looked for.
type history struct {
	tasks   []*api.Task
	records []Record
}

// recordLag is how long after a failure its record may reach the leader.
const recordLag = 10 * time.Second

// historyWith returns some tasks with their records, and those records of deleted tasks that orphan selects.
func historyWith(in *Input, selects func(*api.Task) bool, orphan func(Record) bool) (h history) {
	selected := make(map[string]bool, len(in.Tasks))
	for _, t := range in.Tasks {
		if selected[t.ID] = selects(t); selected[t.ID] {
			h.tasks = append(h.tasks, t)
		}
	}
	for _, r := range in.Records {
		if is, exists := selected[r.TaskID]; is || !exists && orphan(r) {
			h.records = append(h.records, r)
		}
	}
	return h
}

// askedHistory returns the history from which satl.Diagnosis.LastFailure comes.
func askedHistory(in *Input) history {
	switch {
	case in.onlyTask != "":
		return historyWith(in, func(t *api.Task) bool { return t.ID == in.onlyTask }, func(r Record) bool { return r.TaskID == in.onlyTask })
	case in.wantsLastFailure():
		return history{in.Tasks, in.Records}
	}
	return history{}
}

// rolloutHistory returns the history of the version that has failed, if a rollout is paused or has rolled itself back.
func rolloutHistory(in *Input) history {
	rollout := in.rollout()
	switch {
	case rollout.HeldByJob():
		return history{}
	case rollout.Paused(): // no old task pauses a rollout
		return historyWith(in, func(t *api.Task) bool { return !in.outdated(t) }, func(Record) bool { return true })
	case rollout.Trigger != rolloutstate.Automatic:
		return history{}
	}
	deployed, undone := in.undid.deployed, rollout.StartedAt
	ofUndone := func(t *api.Task) bool {
		if changed(t).Before(deployed) || created(t).After(undone) {
			return false
		}
		return in.outdated(t) || overdue(t) != "" || !task.Entered(t).After(undone)
	}
	return historyWith(in, ofUndone, func(r Record) bool { return !r.At.Before(deployed) && r.At.Before(undone.Add(recordLag)) })
}

// lastFailed returns the task that failed last, or nil.
func (h history) lastFailed() (last *api.Task) {
	for _, t := range h.tasks {
		if (failed(t) || overdue(t) != "") && (last == nil || failedAt(t).After(failedAt(last))) {
			last = t
		}
	}
	return last
}

// lastFailure returns why the last task failed, or nil if none is known to have.
func (h history) lastFailure(in *Input) *problem.Problem {
	var last Record
	if len(h.records) > 0 {
		last = slices.MaxFunc(h.records, func(a, b Record) int { return a.At.Compare(b.At) })
	}
	// If its task has not ended, the status follows in a moment, and has the error that the record lacks.
	early := slices.ContainsFunc(h.tasks, func(t *api.Task) bool { return t.ID == last.TaskID && t.Status.State <= api.TaskStateRunning })
	switch t := h.lastFailed(); {
	case t != nil && (early || t.ID == last.TaskID || !last.At.After(failedAt(t))):
		return countedFailure(in, t)
	case early || len(h.records) == 0:
		return nil
	case last.Version == objects.ServiceVersion(in.Service):
		return recorded(in, last, &in.Service.Spec.Task)
	}
	return recorded(in, last, &api.TaskSpec{})
}
