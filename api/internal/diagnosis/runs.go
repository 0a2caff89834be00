// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/internal/model/crontab"
	"satld/internal/model/facts"
	"satld/internal/model/jobrun"
	"satld/internal/model/traits"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// interrupted reports whether something other than its program has ended the task of a job.
func interrupted(t *api.Task) bool { return jobrun.Interruption(t) != "" }

// interruption returns the problem of such a task.
func interruption(in *Input, t *api.Task) *problem.Problem {
	why := given{Text: jobrun.Interruption(t)}
	if !jobrun.TimedOut(t) {
		return in.has(problem.RunInterrupted.With(why))
	}
	p := in.has(problem.RunTimedOut.With(why))
	if limit, err := time.ParseDuration(t.ServiceAnnotations.Labels[jobrun.LabelTimeout]); err == nil {
		p.Add(problem.RaiseTimeout.With(given{Limit: limit}))
	}
	return p
}

// followsSchedule reports whether the service is a cron job that the user has not stopped.
func (in *Input) followsSchedule() bool {
	return jobrun.Scheduled(&in.Service.Spec) && !facts.Stopped(&in.Service.Spec)
}

// failedRun returns the last failed task of a scheduled job that has completed no run since, or nil.
func (in *Input) failedRun() *api.Task {
	if !jobrun.Scheduled(&in.Service.Spec) {
		return nil
	}
	return jobrun.Unrecovered(in.Service, in.Tasks)
}

func failingJob(in *Input) *trouble {
	t := in.failedRun()
	if t == nil {
		return nil
	}
	return &trouble{since: cmp.Or(task.FailingSince(t), failedAt(t)), explain: func() *problem.Problem { return failure(in, t).Add(problem.NoRunSince) }}
}

// impossibleSchedule applies to a cron job that will never be started.
func impossibleSchedule(in *Input) *trouble {
	if !in.followsSchedule() {
		return nil
	}
	text := in.labels()[jobrun.LabelSchedule]
	switch schedule, err := crontab.Parse(text); {
	case err != nil: // another release or machine has admitted it
		return troubleWith(in.has(problem.ScheduleInvalid.With(given{Source: text, Text: err.Error()})).Since(in.updatedAt()))
	case crontab.Never(schedule):
		return troubleWith(in.has(problem.ScheduleNever.With(given{Source: text})).Since(in.updatedAt()))
	}
	return nil
}

// missedRuns applies to a scheduled job whose run takes so long that a later one is lost.
func missedRuns(in *Input) *trouble {
	since := jobrun.MissedSince(in.Service, in.Now)
	longRunsAllowed := in.labels()[orchestrator.LabelOverdue] != ""
	if since.IsZero() || longRunsAllowed {
		return nil
	}
	if len(in.Coming) > 0 { // its first run waits for the rest of a deploy
		return nil
	}
	if jobrun.Of(in.Service, in.Tasks).Over() { // the next one is about to begin, or there was no leader
		return nil
	}
	return troubleWith(in.has(problem.RunsMissed.With(given{Text: in.labels()[jobrun.LabelSchedule]})).Since(since))
}

// runningJob returns the trouble of a job's task that does not end.
func runningJob(in *Input, t *api.Task) *trouble {
	switch limit := orchestrator.RunWait(in.Service); {
	case in.Silent[t.ID]:
		p := in.has(problem.NodeSilent.With(given{Node: in.Host(t.NodeID)})).Instead(problem.RunMayContinue)
		return &trouble{since: cmp.Or(downSince(in.Nodes[t.NodeID]), in.Now), explain: in.about(t, p).Clone}
	case t.JobIteration != nil && in.Now.Sub(task.Entered(t)) >= limit: // only jobs can raise it
		return &trouble{since: task.Entered(t).Add(limit), explain: in.about(t, in.has(problem.RunOverdue.With(given{Limit: limit}))).Clone}
	}
	return noTrouble
}

// behindEarlierRun applies to the task of a job that waits for an earlier run. Its trouble is certain only if that run has some.
func behindEarlierRun(s slotFacts) *trouble {
	if !traits.TaskLifetime(s.task).IsJob() {
		return nil
	}
	i := slices.IndexFunc(s.Tasks, func(t *api.Task) bool {
		migrates := t.DesiredState == api.TaskStateRunning && t.Status.State <= api.TaskStateRunning
		return jobrun.Active(t) && !jobrun.Current(s.Service, t) || migrates && s.outdated(t)
	})
	if i < 0 {
		return nil
	}
	if stuck := runningJob(s.Input, s.Tasks[i]); stuck != noTrouble {
		return stuck
	}
	return s.sinceWith(task.Since(s.task), problem.AwaitsRun).tentativeIf(true)
}
