// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"fmt"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/jobrun"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// interrupted reports whether something other than its program has ended the task of a job.
func interrupted(t *api.Task) bool { return jobrun.Interruption(t) != "" }

// interruption returns the problem of such a task.
func (in Input) interruption(t *api.Task) *satl.Problem {
	p := &satl.Problem{
		Kind: satl.NodeLost, Cause: fault.Line(jobrun.Interruption(t)),
		Advice: fmt.Sprintf("See how far it got with `satl service logs %s`. To repeat it, run %s.", in.name(), in.words().Restart()),
	}
	if jobrun.TimedOut(t) {
		p.Kind = satl.Overdue
		if limit, err := time.ParseDuration(t.ServiceAnnotations.Labels[jobrun.LabelTimeout]); err == nil {
			p.Advice += " If it needs more time, raise its limit" + in.how(remedy.JobTimeout.To(longer(limit)))
		}
	}
	return p
}

// failedRun returns the last failed task of a scheduled job that has completed no run since, or nil.
func (in Input) failedRun() *api.Task {
	if !jobrun.Scheduled(&in.Service.Spec) {
		return nil
	}
	return jobrun.Unrecovered(in.Service, in.Tasks)
}

// failingJob returns the trouble of a job with a failedRun.
func (in Input) failingJob() trouble {
	t := in.failedRun()
	if t == nil {
		return trouble{}
	}
	return trouble{since: cmp.Or(task.FailingSince(t), failedAt(t)), explain: func() *satl.Problem {
		p := in.failure(t)
		p.Evidence = append(p.Evidence, "no run has completed since")
		return p
	}}
}

// missedRuns returns the trouble of a scheduled job whose run takes so long that a later one is lost.
func (in Input) missedRuns() trouble {
	since := jobrun.MissedSince(in.Service, in.Now)
	longRunsAllowed := in.Service.Spec.Annotations.Labels[orchestrator.LabelOverdue] != ""
	if since.IsZero() || longRunsAllowed {
		return trouble{}
	}
	if len(in.Coming) > 0 { // its first run waits for the rest of a deploy
		return trouble{}
	}
	if jobrun.Of(in.Service, in.Tasks).Over() { // the next one is about to begin, or there was no leader
		return trouble{}
	}
	return troubleWith(&satl.Problem{
		Kind: satl.Overdue, Cause: "scheduled runs are missed, because the last one has not ended", At: since,
		Evidence: []string{"its schedule is " + fault.Line(in.Service.Spec.Annotations.Labels[jobrun.LabelSchedule])},
		Advice: fmt.Sprintf("See what it waits for with `satl service logs %s`. The label %s stops such runs, and %s allows them more time.",
			in.Service.Spec.Annotations.Name, jobrun.LabelTimeout, orchestrator.LabelOverdue),
	})
}

// runningJob returns the trouble of a job's task that does not end.
func (in Input) runningJob(t *api.Task) trouble {
	name, limit := in.Service.Spec.Annotations.Name, orchestrator.RunWait(in.Service)
	var p *satl.Problem
	var since time.Time
	switch {
	case in.Silent[t.ID]:
		p, since = in.nodeLost(t), cmp.Or(downSince(in.Nodes[t.NodeID]), in.Now)
		p.Advice = "The run may be continuing there, so it is not repeated. If the machine is off, run " + in.words().Restart() + "."
	case t.JobIteration != nil && in.Now.Sub(entered(t)) >= limit: // only jobs can raise it
		since = entered(t).Add(limit)
		p = &satl.Problem{
			Kind: satl.Overdue, Cause: fmt.Sprintf("the job has not completed within %v", limit),
			Advice: fmt.Sprintf("See what it waits for with `satl service logs %s`. If it needs this long, give it more time%s",
				name, in.how(remedy.JobOverdue.To(longer(limit)))),
		}
	default:
		return trouble{}
	}
	return trouble{since: since, explain: func() *satl.Problem { return in.about(t, p) }}
}

// earlierRun returns a task of an earlier run that a job's task waits for, or nil.
func (in Input) earlierRun(t *api.Task) *api.Task {
	if !traits.TaskLifetime(t).IsJob() {
		return nil
	}
	for _, o := range in.Tasks {
		if jobrun.Active(o) && !jobrun.Current(in.Service, o) {
			return o
		}
		migrates := o.DesiredState == api.TaskStateRunning && o.Status.State <= api.TaskStateRunning
		if migrates && in.outdated(o) {
			return o
		}
	}
	return nil
}

// behindEarlierRun returns the trouble of such a task. It is certain only if the earlier run is in trouble.
func (in Input) behindEarlierRun(t, earlier *api.Task) trouble {
	if stuck := in.runningJob(earlier); stuck.explain != nil {
		return stuck
	}
	wait := troubleWith(in.about(t, &satl.Problem{
		Kind: satl.Waiting, Cause: "waits until the previous run has ended",
		Advice: "To stop that run, use " + in.words().Restart() + ".",
	}))
	wait.tentative = true
	return wait
}
