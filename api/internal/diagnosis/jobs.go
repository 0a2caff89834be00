// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/objects"
	"satld/internal/model/depends"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/orchestrator/links"
)

// awaitedJobs reads the jobs that the service's update or its first tasks wait for.
func awaitedJobs(in *Input, tx store.ReadTx) map[string]*Input {
	labels := in.Service.Spec.Annotations.Labels
	if labels[depends.LabelAfter] == "" {
		return nil
	}
	awaited := []string{rolloutstate.Of(in.Service.UpdateStatus).Job}
	for _, t := range in.Tasks {
		awaited = append(awaited, taskstate.Of(t).Awaits...)
	}
	jobs := map[string]*Input{}
	for _, name := range depends.List(awaited...) {
		full, _ := links.FullName(tx, labels, name)
		job := storepeek.ServiceNamed(tx, full)
		if job != nil && job.JobStatus != nil {
			view := objects.ServiceView{Service: job, Tasks: storepeek.TasksOf(tx, job.ID), Nodes: in.Nodes}
			jobs[name] = &Input{ServiceView: view, Now: in.Now, Silent: in.Silent}
		}
	}
	return jobs
}

// jobFailure returns the problem that a job in the start order causes, or nil if it has none.
func jobFailure(in *Input, name string) *problem.Problem {
	if in.Jobs[name] == nil {
		return nil
	}
	return quoteJob(in, examine(in.Jobs[name]))
}

// quoteJob is jobFailure for a job that has been examined.
func quoteJob(in *Input, job *exam) *problem.Problem {
	if job.problem == nil {
		return nil
	}
	p := in.has(problem.JobFails.With(given{Service: job.name(), Inner: job.problem})).Since(job.problem.At)
	if job.d.State.Broken() {
		p.Add(problem.RepeatJob.With(given{Holder: job.subject()}))
	}
	p.Job, p.Console, p.LastWords = job.name(), job.problem.Console, job.problem.LastWords
	return p
}

func pausedByJob(x *exam) *trouble {
	rollout := x.rollout()
	if rollout.Phase != rolloutstate.PausedByJob {
		return nil
	}
	p := jobFailure(x.Input, rollout.Job)
	if p == nil {
		p = x.has(problem.JobHasFailed.With(given{Service: rollout.Job, Text: rollout.Detail})).Since(rollout.StartedAt)
	}
	return troubleWith(p.Add(problem.PausedByJob.With(given{Service: rollout.Job})))
}

// awaitsJob applies to an update that waits for a job. A job that fails may pass at its next attempt.
func awaitsJob(x *exam) *trouble {
	rollout := x.rollout()
	if rollout.Phase != rolloutstate.AwaitingJob {
		return nil
	}
	if x.Jobs[rollout.Job] == nil {
		return stalled(x)
	}
	job := examine(x.Jobs[rollout.Job])
	if p := quoteJob(x.Input, job); p != nil {
		mayPass := !job.d.State.Broken() || x.Now.Sub(loop.Later(job.d.Since, rollout.StartedAt)) < stepLimit
		return troubleWith(p.Since(rollout.StartedAt)).tentativeIf(mayPass)
	}
	if slices.ContainsFunc(job.Tasks, func(t *api.Task) bool { return t.Status.State <= api.TaskStateRunning }) {
		return noTrouble // the job has its own deadlines
	}
	return stalled(x)
}
