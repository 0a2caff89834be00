// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"

	"github.com/docker/docker/api/types/swarm"
)

// judgeJob is judge for a job.
func (s sight) judgeJob() outcome {
	if o, ok := s.judgeKeptJob(); ok {
		return o
	}
	var done, open uint64
	var failure *swarm.Task
	run, nodes := s.awaitedRun(), map[string]bool{}
	for _, t := range s.tasks {
		if t.JobIteration == nil || t.JobIteration.Index != run {
			continue
		}
		switch {
		case t.Status.State == swarm.TaskStateComplete:
			done++
		case t.DesiredState == swarm.TaskStateRemove: // it was replaced before its start
			continue
		case t.DesiredState != swarm.TaskStateShutdown: // it runs, or may get a successor
			open++
		case failed(t), t.Status.Err != "": // the latter was interrupted, as by the job's timeout
			failure = &t
		default: // its node has left
			continue
		}
		nodes[t.NodeID] = true
	}
	wanted := max(uint64(len(nodes)), 1)
	if r := s.service.Spec.Mode.ReplicatedJob; r != nil {
		wanted = *cmp.Or(r.TotalCompletions, r.MaxConcurrent, &wanted)
	}
	switch {
	case done >= wanted:
		return outcome{result: finished, text: count(wanted, wanted)}
	case open == 0 && failure != nil:
		return outcome{result: broken, text: failure.Status.Err, raw: true}
	}
	return outcome{result: pending, text: count(done, wanted) + " completed"}
}

// awaitedRun returns the number of the run that decides a job's deploy. For a new cron job that is its first:
// if each run lasts until the next is due, the current one never has ended.
func (s sight) awaitedRun() uint64 {
	run := s.service.JobStatus.JobIteration.Index
	if s.before != nil || s.service.Spec.Labels[labelSchedule] == "" {
		return run
	}
	for _, t := range s.tasks {
		if t.JobIteration != nil {
			run = min(run, t.JobIteration.Index)
		}
	}
	return run
}

// judgeKeptJob returns the outcome of a job that the deploy did not start, and whose last run is not its concern.
func (s sight) judgeKeptJob() (_ outcome, ok bool) {
	schedule, update := s.service.Spec.Labels[labelSchedule], updateOf(&s.service)
	switch {
	case s.before == nil && update.CompletedAt == nil: // else the preset has skipped its first run
		return outcome{}, false
	case schedule != "":
		return outcome{result: scheduled, text: schedule}, !s.toEnd
	}
	return outcome{result: finished, text: "not run again"}, update.CompletedAt != nil
}
