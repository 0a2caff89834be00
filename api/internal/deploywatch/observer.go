// SPDX-License-Identifier: BSD-2-Clause

package deploywatch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/depends"
	"satld/internal/model/deploys"
	"satld/internal/model/progress"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/stacks"
	"satld/internal/store/storepeek"
	"satld/orchestrator"
)

const (
	// takeOverTime is how long a new leader watches a deploy before it lets it expire. After a reboot, all services are starting.
	takeOverTime = time.Minute
)

// observer makes the reports of one deploy. What it remembers only delays a result, so a new leader can begin without it.
type observer struct {
	*Watcher
	stack, id string
	began     time.Time
	returned  time.Time                    // when a rollback's release had completed
	services  map[string]*progress.Service // by name
	failed    map[string]bool              // at the last look
}

func newObserver(w *Watcher, d *deploys.Deploy) *observer {
	return &observer{Watcher: w, stack: d.Stack, id: d.ID, began: time.Now(), services: map[string]*progress.Service{}, failed: map[string]bool{}}
}

// view is what one transaction says about a deploy.
type view struct {
	*deploys.Deploy
	overtaken bool
	ended     []deploys.Run
	returned  satl.DeployResult
	services  map[string]*api.Service // the written ones, by name
}

// look continues the deploy if it can, and returns its status.
func (o *observer) look(ctx context.Context) (now satl.DeployStatus, acted bool, err error) {
	var v view
	o.Cluster.Store().View(func(tx store.ReadTx) { v, err = o.read(tx) })
	switch {
	case errdefs.IsNotFound(err):
		return satl.DeployStatus{State: satl.DeploySuperseded, Reason: "the stack was removed"}, false, nil
	case err != nil:
		return now, false, err
	case !v.Running():
		return v.Status(), false, nil
	}
	report := deploys.Report{Returned: v.returned, Ended: v.ended, Expired: o.expired(v.Deploy)}
	if !v.overtaken {
		if report.Services, err = o.observe(ctx, v); err != nil {
			return now, false, err
		}
		if _, changed := v.Advance(report, time.Now()); !changed {
			return v.Status(), false, nil
		}
	}
	now, err = o.Cluster.RunDeploy(ctx, deploys.Request{Deploy: &deploys.Deploy{Stack: o.stack, ID: o.id, Version: v.Version}, Report: &report})
	return now, true, err
}

func (o *observer) read(tx store.ReadTx) (view, error) {
	d, err := deploys.Get(tx, o.stack, o.id)
	if err != nil || !d.Running() {
		return view{Deploy: d}, err
	}
	stack := stacks.Read(tx, orchestrator.Revisions, o.stack, time.Now())
	v := view{Deploy: d, overtaken: stack.Overtaken(d) != "", ended: stack.Ended(d), services: map[string]*api.Service{}}
	for _, it := range d.Items {
		if svc := storepeek.ServiceNamed(tx, it.Name); svc != nil && it.Watched() {
			v.services[it.Name] = svc.Copy()
		}
	}
	if d.Kind == deploys.Rollback && stack.Current() != nil {
		v.returned = o.judgeRollback(tx, stack.Current())
	}
	return v, nil
}

func (o *observer) expired(d *deploys.Deploy) bool {
	late := d.Timeout > 0 && time.Since(d.Created) > d.Timeout
	return late && time.Since(o.began) > min(d.Timeout, takeOverTime)
}

// judgeRollback returns deploys.Report.Returned.
func (o *observer) judgeRollback(tx store.ReadTx, r *stacks.Release) satl.DeployResult {
	if r.Outcome == revision.Failed {
		return satl.ResultFailed
	}
	if r.Outcome != revision.Completed {
		return satl.ResultPending
	}
	o.returned = cmp.Or(o.returned, time.Now())
	for _, m := range r.Services {
		if time.Since(o.returned) < progress.DrainLimit && slices.ContainsFunc(storepeek.TasksOf(tx, m.ID), stopping) {
			return satl.ResultPending
		}
	}
	return satl.ResultCompleted
}

func stopping(t *api.Task) bool {
	mayRun := t.Status.State == api.TaskStateStarting || t.Status.State == api.TaskStateRunning
	return mayRun && t.DesiredState == api.TaskStateShutdown
}

func (o *observer) observe(ctx context.Context, v view) (map[string]deploys.Observation, error) {
	var ids []string
	for _, svc := range v.services {
		ids = append(ids, svc.ID)
	}
	all := map[string]deploys.Observation{}
	if len(ids) == 0 {
		return all, nil
	}
	status, err := o.Status(ctx, ids...)
	if err != nil {
		return nil, err
	}
	for _, it := range v.Items { // dependencies come first
		if v.services[it.Name] == nil {
			continue
		}
		if err := o.judge(ctx, v, it, status); err != nil {
			return nil, err
		}
	}
	for name := range v.services {
		seen := observationOf(o.services[name])
		first := seen.Result == satl.ResultFailed && !o.failed[name]
		o.failed[name] = seen.Result == satl.ResultFailed
		if first { // the service, its diagnosis and its tasks were read one after the other, so the next look must agree
			seen = deploys.Observation{DeployVerdict: satl.DeployVerdict{Result: satl.ResultPending, Text: seen.Text}}
		}
		all[name] = seen
	}
	return all, nil
}

func (o *observer) judge(ctx context.Context, v view, it *deploys.Item, status satl.Status) error {
	s, svc := o.services[it.Name], v.services[it.Name]
	if s == nil {
		s = &progress.Service{Name: it.Name, Outcome: progress.Outcome{Result: satl.ResultPending}}
		o.services[it.Name] = s
	}
	s.Seen = progress.Sight{
		Service: *svc, Existed: it.Existed, Before: rolloutstate.Of(it.Status),
		Now: status.At, Waited: status.At.Sub(it.Written), ToEnd: it.OneOff, Restores: v.Kind == deploys.Rollback,
	}
	if s.Seen.Diagnose(status); s.Seen.Diagnosis != nil {
		s.Problem = cmp.Or(progress.ProblemSince(*s.Seen.Diagnosis, it.Written), s.Problem)
	}
	if err := s.Judge(func(upToDate bool) ([]*api.Task, error) { return o.Tasks(ctx, svc.ID, upToDate) }); err != nil {
		return err
	}
	for _, w := range it.Waits {
		if dependency := o.services[w.Name]; dependency != nil {
			s.FailBlocked(dependency)
		}
	}
	return nil
}

func observationOf(s *progress.Service) deploys.Observation {
	verdict := satl.DeployVerdict{Result: s.Result, Text: s.Text}
	if !s.Whole && !s.Result.Succeeded() {
		verdict.Problem = s.Problem
	}
	if s.Raw && verdict.Problem != nil {
		verdict.Text = verdict.Problem.Cause
	}
	meets := map[depends.Condition]bool{}
	for c := range depends.Completed + 1 {
		meets[c] = s.Meets(c)
	}
	return deploys.Observation{DeployVerdict: verdict, Meets: meets, Stuck: s.Seen.Stuck()}
}
