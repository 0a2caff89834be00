// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/jobrun"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// repeated is how often a service must have crashed and recovered for an alarm.
const repeated = 3

// CrashProblems are the problems that a crash has.
var CrashProblems = []satl.ProblemKind{satl.Exits, satl.OutOfMemory, satl.ProbeFails}

// crashes are the failed tasks of one service. They come from the store, because a task may be replaced between two passes.
type crashes struct {
	tasks []*api.Task
	why   *satl.Problem // of the first one; may be nil
}

func (c crashes) first() *api.Task {
	return slices.MinFunc(c.tasks, func(a, b *api.Task) int { return task.Since(a).Compare(task.Since(b)) })
}

// crashed reports whether a FAILED task is an attempt of a job, or has served and then failed by its own fault.
func crashed(t *api.Task) bool {
	if traits.TaskLifetime(t).IsJob() {
		return jobrun.Failed(t)
	}
	excused := condition.Of(t).Excused() || taskstate.Of(t).Restart.ExcusedBy != ""
	return task.EndedByItself(t) && task.Served(t) && !excused
}

// newCrashes returns the crashes after a time that no incident has counted, by the names of their services.
func (j *journal) newCrashes(tx store.ReadTx, after time.Time) map[string]crashes {
	all := map[string]crashes{}
	for t := range storepeek.EachTaskInState(tx, api.TaskStateFailed) {
		unseen := swarmspec.Time(t.Status.AppliedAt).After(j.now) // by the status of this pass
		if unseen || !task.Since(t).After(after) {
			continue
		}
		name := t.ServiceAnnotations.Name
		last := j.last(key{Service(name), topicHealth})
		counted := last != nil && !swarmspec.Time(t.Status.Timestamp).After(last.Counted[t.NodeID])
		if !counted && crashed(t) && storepeek.Service(tx, t.ServiceID) != nil {
			all[name] = crashes{tasks: append(all[name].tasks, t)}
		}
	}
	return all
}

// recordCrashes counts crashes in the incident of their service.
func (j *journal) recordCrashes(d satl.Diagnosis, c crashes) {
	if len(c.tasks) == 0 {
		return
	}
	first := c.first()
	f := explain(Service(d.Name), task.Since(first), "", c.why)
	f.Kind = satl.FindingDegraded
	k := key{f.Subject, topicHealth}
	last := j.last(k)
	// It was stopped after its successor had taken over.
	succeeded := condition.Of(first).Cause == condition.Unhealthy && d.State.Settled() && d.Since.Before(f.Since)
	var e *entry
	switch {
	case last != nil && last.open():
		e = j.edit(j.latest[k])
	case last != nil && succeeded && f.Since.Sub(last.End) < recurrence:
		e = j.edit(j.latest[k])
	default:
		e = j.ongoing(k, f)
		if d.Desired == 1 && !d.Rollout.Active() {
			f.Kind = satl.FindingDown
			e.Down.start(e.Active.Since)
		}
	}
	e = j.incidentOfCrash(e, first)
	e.note(f)
	e.noteDeploy(c.why)
	e.Stack, e.Job = d.Stack, d.Job
	if e.Counted == nil {
		e.Counted = map[string]time.Time{}
	}
	deploy := j.last(key{f.Subject, topicDeploy})
	if deploy != nil && deploy.Start.After(loop.Later(e.Start, e.Resumed)) && !deploy.Start.After(f.Since) {
		e.Earlier, e.Resumed = e.Crashes, f.Since
	}
	for _, t := range c.tasks {
		e.Crashes++
		e.LastCrash = loop.Later(e.LastCrash, task.Since(t))
		e.Counted[t.NodeID] = loop.Later(e.Counted[t.NodeID], swarmspec.Time(t.Status.Timestamp))
	}
	if !e.Job && min(e.Times, e.Crashes) >= repeated {
		e.Kind = satl.FindingCrashes
	}
}

// stillCrashes reports whether a crash with another cause continues an incident. It does not if a deploy or a rollback
// has put an end to the earlier ones.
func (j *journal) stillCrashes(e *entry, at time.Time) bool {
	if e.Crashes == 0 || at.Sub(e.LastCrash) >= recurrence {
		return false
	}
	deploy := j.last(key{e.Subject, topicDeploy})
	replaced := deploy != nil && deploy.Start.After(e.Start) && (deploy.open() || !deploy.End.Before(e.LastCrash))
	return !replaced
}

// repeatedCrashes returns a finding for each service that has crashed again and again since its last deploy.
func (j *journal) repeatedCrashes(services []satl.Diagnosis) (all sightings) {
	for _, d := range services {
		e := j.last(key{Service(d.Name), topicHealth})
		if e == nil || e.Kind != satl.FindingCrashes || j.now.Sub(e.LastCrash) >= recurrence {
			continue
		}
		deploy := j.last(key{e.Subject, topicDeploy})
		if deploy != nil && deploy.Start.After(e.LastCrash) || e.Crashes-e.Earlier < repeated {
			continue
		}
		f := satl.Finding{Subject: e.Subject, Incident: e.id(), Since: loop.Later(e.Start, e.Resumed), Advice: "`satl status " + d.Name + "` has the last failure, with its log."}
		if undone := deploy != nil && deploy.Deploy.Rollback; !undone {
			f.Advice = strings.TrimSpace(e.AfterDeploy + " " + f.Advice)
		}
		if n := len(e.Causes); n > 0 {
			c := e.Causes[n-1]
			f.Problem, f.Reason, f.Facts, f.TaskID, f.Cause = c.Problem, c.Reason, c.Facts, c.TaskID, c.Text
		}
		all.add(topicHealth, f, satl.FindingCrashes, fmt.Sprintf("%s keeps crashing (%d times)", d.Name, e.Crashes-e.Earlier))
	}
	return all
}
