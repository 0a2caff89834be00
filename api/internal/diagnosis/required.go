// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/jobrun"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/orchestrator/links"
	"satld/swarmspec"
)

// excuse blames a required service if the condition of a task does. own is what the task itself shows.
func excuse(in *Input, c condition.Condition, own *problem.Problem) *problem.Problem {
	if !c.Excused() || own.Kind() == satl.StartFails {
		return own
	}
	// The task's node knows only the services that have tasks, by the names in its labels.
	name := fault.Line(c.Outage.Service)
	full, known := in.Required[name]
	own.Required = &satl.Required{Name: cmp.Or(full, name), Stopped: full != "" && in.isStopped(name)}
	own.Instead(problem.RequiredDown.With(given{Service: own.Required.Name, Text: c.Outage.Why()}))
	if known && full == "" {
		own.Instead(missingRequired(in, name))
	}
	return own
}

// missingRequired returns the statement about a required service that does not exist.
func missingRequired(in *Input, name string) problem.Statement {
	existing := slices.DeleteFunc(slices.Sorted(maps.Keys(in.Required)), func(name string) bool { return in.Required[name] == "" })
	f := given{Service: name, Text: strings.Join(existing, ",")}
	if in.container().Labels[healthcheck.LabelRequires] != "" {
		f.Replaces = []string{"container label " + healthcheck.LabelRequires}
	}
	return problem.RequiredMissing.With(f)
}

// startedEarly returns the problem of a task that has failed while a dependency was still starting or migrating.
func startedEarly(in *Input, t *api.Task) *problem.Problem {
	p, f := failure(in, t), given{Service: taskstate.Of(t).Restart.ExcusedBy}
	switch up, isUp := in.upSince[f.Service]; {
	case !isUp:
		return p.Instead(problem.StartedEarly.With(f), problem.AwaitsDependency.With(f))
	case failedAt(t).Sub(up) > healthcheck.RequiredGrace: // it has had the time to recover, so the fault is its own
		return p.Add(problem.SpentNoRestart.With(f))
	}
	return p.Lead(problem.StartedEarly.With(f), problem.DependencyIsUp.With(f))
}

// readUpSince returns since when the services that have excused failures are healthy, or the jobs done, by their names.
func readUpSince(in *Input, tx store.ReadTx) map[string]time.Time {
	var names []string
	for _, t := range in.Tasks {
		if name := taskstate.Of(t).Restart.ExcusedBy; name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	up := make(map[string]time.Time)
	for _, name := range names {
		svc := storepeek.ServiceNamed(tx, name)
		if svc == nil {
			continue
		}
		other := Input{ServiceView: viewOf(tx, svc, in.Nodes), Now: in.Now}
		if d := examine(&other).d; d.State.Settled() && (d.Serving > 0 && !d.Job || !slices.ContainsFunc(other.Tasks, jobrun.Active)) {
			up[name] = d.Since
		}
	}
	return up
}

// mayBeExcused reports whether a task with dependencies has just failed, and the leader has yet to say whether that counts.
func mayBeExcused(in *Input, t *api.Task) bool {
	undecided := t.Status.State == api.TaskStateFailed && t.DesiredState == api.TaskStateRunning
	return undecided && len(in.Needs) > 0 && in.Now.Sub(changed(t)) < verdictLimit
}

// verdictLimit is how long the leader may take for that.
const verdictLimit = 5 * time.Second

// countedFailure returns why a task has failed, and whether that has counted.
func countedFailure(in *Input, t *api.Task) *problem.Problem {
	if taskstate.Of(t).Restart.ExcusedBy != "" && overdue(t) == "" {
		p := startedEarly(in, t)
		p.Tentative = true
		return p
	}
	p := failure(in, t)
	p.Tentative = mayBeExcused(in, t)
	return p
}

// requiredBy returns the full names of the services that a service requires, by the names in its labels. That of
// one which does not exist is "".
func requiredBy(tx store.ReadTx, s *api.Service) map[string]string {
	c, labels := s.Spec.Task.GetContainer(), s.Spec.Annotations.Labels
	if c == nil {
		return nil
	}
	full := make(map[string]string)
	for _, name := range swarmspec.Required(labels, c.Labels) {
		full[name] = ""
		if found, exists := links.FullName(tx, labels, name); exists {
			full[name] = found
		}
	}
	return full
}

// addRequired completes the problems that name a required service with the state of that.
func (x Examiner) addRequired(ctx context.Context, all []satl.Diagnosis, now time.Time) error {
	waiting := make(map[string][]*satl.Required)
	for _, d := range all {
		if p := d.Problem; p != nil && p.Required != nil {
			waiting[p.Required.Name] = append(waiting[p.Required.Name], p.Required)
		}
	}
	complete := func(d satl.Diagnosis) {
		for _, r := range waiting[d.Name] {
			r.State, r.Summary = d.State, d.Summary
		}
		delete(waiting, d.Name)
	}
	for _, d := range all {
		complete(d)
	}
	if len(waiting) == 0 {
		return nil
	}
	var ids []string // of those that the caller has not selected
	x.Cluster.Store().View(func(tx store.ReadTx) {
		for _, s := range storepeek.Services(tx) {
			if waiting[s.Spec.Annotations.Name] != nil {
				ids = append(ids, s.ID)
			}
		}
	})
	if len(ids) == 0 {
		return nil
	}
	inputs, _ := x.read(ids, now)
	if err := x.addEvidence(ctx, inputs); err != nil {
		return err
	}
	for _, in := range inputs {
		complete(Of(in))
	}
	return nil
}
