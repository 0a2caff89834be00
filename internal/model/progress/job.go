// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/crontab"
)

// judgeJob is judge for a job.
func (s Sight) judgeJob() Outcome {
	if o, ok := s.judgeKeptJob(); ok {
		return o
	}
	var done, open uint64
	var failure *api.Task
	run, nodes := s.awaitedRun(), map[string]bool{}
	for _, t := range s.Tasks {
		if t.JobIteration == nil || t.JobIteration.Index != run {
			continue
		}
		switch {
		case t.Status.State == api.TaskStateCompleted:
			done++
		case t.DesiredState == api.TaskStateRemove: // it was replaced before its start
			continue
		case t.DesiredState != api.TaskStateShutdown: // it runs, or may get a successor
			open++
		case failed(t), t.Status.Err != "": // the latter was interrupted, as by the job's timeout
			failure = t
		default: // its node has left
			continue
		}
		nodes[t.NodeID] = true
	}
	wanted := max(uint64(len(nodes)), 1)
	if r := s.Service.Spec.GetReplicatedJob(); r != nil {
		wanted = r.TotalCompletions
	}
	switch {
	case done >= wanted:
		return Outcome{Result: satl.ResultCompleted, Text: count(wanted, wanted)}
	case open == 0 && failure != nil:
		return Outcome{Result: satl.ResultFailed, Text: failure.Status.Err, Raw: true}
	}
	return Outcome{Result: satl.ResultPending, Text: count(done, wanted) + " completed"}
}

// awaitedRun returns the number of the run that decides a job's deploy. For a new cron job that is its first:
// if each run lasts until the next is due, the current one never has ended.
func (s Sight) awaitedRun() uint64 {
	run := s.Service.JobStatus.JobIteration.Index
	if s.Existed || s.labels()[crontab.Label] == "" {
		return run
	}
	for _, t := range s.Tasks {
		if t.JobIteration != nil {
			run = min(run, t.JobIteration.Index)
		}
	}
	return run
}

// judgeKeptJob returns the outcome of a job that the deploy did not start, and whose last run is not its concern.
func (s Sight) judgeKeptJob() (_ Outcome, ok bool) {
	schedule, closed := s.labels()[crontab.Label], !s.Rollout().CompletedAt.IsZero()
	switch {
	case !s.Existed && !closed: // else its policy has skipped its first run
		return Outcome{}, false
	case schedule != "":
		return Outcome{Result: satl.ResultScheduled, Text: schedule}, !s.ToEnd
	}
	return Outcome{Result: satl.ResultCompleted, Text: "not run again"}, closed
}
