// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/depends"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// awaitedJobs reads the jobs that the service's update or its first tasks wait for.
func (in Input) awaitedJobs(tx store.ReadTx) map[string]*Input {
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
		full, _ := fullName(tx, labels, name)
		job := storepeek.ServiceNamed(tx, full)
		if job != nil && job.JobStatus != nil {
			view := objects.ServiceView{Service: job, Tasks: storepeek.TasksOf(tx, job.ID), Nodes: in.Nodes}
			jobs[name] = &Input{ServiceView: view, Now: in.Now, Silent: in.Silent}
		}
	}
	return jobs
}

// jobFailure returns the problem of a job in the start order, without a kind, or nil if it has none.
func (in Input) jobFailure(name string) *satl.Problem {
	job := in.Jobs[name]
	if job == nil {
		return nil
	}
	d := Of(*job)
	if d.Problem == nil {
		return nil
	}
	advice := fmt.Sprintf("See `satl status %s`.", d.Name)
	if d.State.Broken() {
		advice += " Correct the job and deploy again, or repeat it with " + job.words().Restart() + "."
	}
	return &satl.Problem{
		Job: d.Name, Cause: "job " + d.Name + ": " + d.Problem.Cause, Evidence: d.Problem.Evidence,
		Console: d.Problem.Console, LastWords: d.Problem.LastWords, At: d.Problem.At,
		Advice: advice,
	}
}

// waitForJob returns the trouble of an update that waits for a job. A job that fails may pass at its next attempt.
func (in Input) waitForJob(name string, d satl.Diagnosis) trouble {
	job := in.Jobs[name]
	if p := in.jobFailure(name); p != nil {
		p.Kind, p.At = satl.Waiting, d.Rollout.Started
		own, t := Of(*job), troubleWith(p)
		t.tentative = !own.State.Broken() || in.Now.Sub(loop.Later(own.Since, p.At)) < stepLimit
		return t
	}
	if job != nil && slices.ContainsFunc(job.Tasks, func(t *api.Task) bool { return t.Status.State <= api.TaskStateRunning }) {
		return trouble{} // the job has its own deadlines
	}
	return in.stalledRollout(d)
}

// pausedByJob returns the problem of an update that a job has paused.
func (in Input) pausedByJob(name, why string, d satl.Diagnosis) *satl.Problem {
	p := in.jobFailure(name)
	if p == nil {
		p = &satl.Problem{Cause: fault.Line("job " + name + ": " + why), Evidence: []string{}, At: d.Rollout.Started, Advice: "Deploy again."}
	}
	p.Kind, p.Cause = satl.RolloutPaused, "the rollout is paused: "+p.Cause
	p.Advice += fmt.Sprintf(" To give the update up, run `satl service rollback %s`.", d.Name)
	return p
}
