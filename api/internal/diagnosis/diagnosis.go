// SPDX-License-Identifier: BSD-2-Clause

// Package diagnosis says whether a service is broken, since when and why. Of decides that, as a pure
// function of the store and of what nodes know about failing tasks. An Examiner collects both. The CLI, the
// metrics and the dashboard only render the result.
//
// Each question has a list of small rules, of which the first that applies counts:
//
//	troubleOf     whether a slot is in trouble, and since when
//	failure       why a task has ended
//	probeFailure  why a probe fails
//	placement     why a task has no node
//	suspectLog    which step the log of a task suggests
//
// The lists in findTroubles, addCircumstances and notes have rules that all count. A rule returns
// rows of package problem with their facts, and has no words.
//
// Rules: docs/reference/health/status.md.
package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/condition"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/jobrun"
	"satld/internal/util/loop"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// Of returns the diagnosis of a service.
func Of(in Input) satl.Diagnosis {
	x := examine(&in)
	d := x.d
	d.Problem, d.Also, d.LastFailure = x.problem.Words(), x.also.Words(), x.last.Words()
	if d.Rollout != nil {
		d.Rollout.Failure = x.ofRollout.Words()
	}
	d.Summary, d.Idle, d.Notes = x.summary(d), x.idle(), x.notes()
	d.Description, d.Probed, d.Step = in.description(), in.probed(), stepOf(&in, d.Canaries)
	if d.Job {
		d.Serving, d.Stable, d.Desired = 0, 0, 0
	}
	return d
}

// exam is a diagnosis without its words.
type exam struct {
	*Input
	d                   satl.Diagnosis // it still counts the tasks of a job
	replicas, trials    []slot         // trials are those of canaries
	completed           uint64         // slots that have ended as intended
	lasting             uint64         // serving tasks that are not about to crash again
	lacking             bool           // the service has fewer slots than it should
	problem, also, last *problem.Problem
	ofRollout           *problem.Problem // see satl.Rollout.Failure
}

func examine(in *Input) *exam {
	svc := in.Service
	x := &exam{Input: in, d: satl.Diagnosis{
		ID: svc.ID, Name: in.name(), Stack: svc.Spec.Annotations.Labels[dockerlabel.Stack], Needs: in.Needs,
		Image: objects.ImageOf(svc.Spec.Task), Version: objects.ServiceVersion(svc), Job: svc.JobStatus != nil,
		Rollout: rolloutOf(in), Canaries: in.canaries(), NextRun: nextRun(in), Ports: publishedPorts(svc), Routes: routeURLs(in), Verdict: in.verdict,
	}}
	x.replicas, x.trials = in.slots(x.d.Canaries != nil)
	x.count()
	x.countRestarts()
	x.last, x.ofRollout = askedHistory(in).lastFailure(in), rolloutHistory(in).lastFailure(in)
	x.judge(x.findTroubles())
	x.addCircumstances()
	return x
}

func (x *exam) allSlots() []slot { return slices.Concat(x.replicas, x.trials) }

// count counts the tasks that serve, and those that should.
func (x *exam) count() {
	d := &x.d
	add := func(s slot) {
		if d.Serving += s.serving; s.relapse.last != nil {
			return
		}
		if s.failingSince.IsZero() || s.task.Status.State != api.TaskStateRunning {
			d.Stable += s.serving
		}
		if !s.doomed(x.Now) {
			x.lasting += s.serving
		}
	}
	for _, s := range x.replicas {
		add(s)
		if s.completed && !x.mayBeLostWorker(s.task) {
			x.completed++
		} else {
			d.Desired++
		}
	}
	if r := x.Service.Spec.GetReplicated(); r != nil {
		d.Desired = r.Replicas - min(x.completed, r.Replicas)
	}
	for _, s := range x.trials {
		if d.Serving < d.Desired {
			add(s)
		}
	}
	if x.failedRun() != nil {
		x.lasting = 0 // that the next attempt runs proves nothing
	}
	x.lacking = x.lacksTasks()
}

// lacksTasks reports whether the service has fewer slots than it should.
func (x *exam) lacksTasks() bool {
	if x.Service.JobStatus != nil && jobrun.Closed(x.Service) {
		return false
	}
	slots := uint64(len(x.replicas) + len(x.trials))
	switch mode := x.Service.Spec.Mode.(type) {
	case *api.ServiceSpec_Replicated:
		return slots < mode.Replicated.Replicas
	case *api.ServiceSpec_ReplicatedJob:
		return slots == x.completed && x.completed < mode.ReplicatedJob.TotalCompletions
	case *api.ServiceSpec_Global:
		if facts.Stopped(&x.Service.Spec) {
			return false
		}
	}
	return slots == 0
}

func (x *exam) countRestarts() {
	d := &x.d
	for _, b := range orchestrator.BudgetOf(x.Service, x.Tasks, x.Now) {
		d.Restarts += b.Total
		if n := b.Max - min(b.Used, b.Max); b.Max > 0 && (d.RestartsLeft == nil || n < *d.RestartsLeft) {
			d.RestartsLeft = &n
		}
	}
	d.Exhausted = slices.ContainsFunc(x.replicas, func(s slot) bool {
		_, is := orchestrator.Exhausted(s.task)
		return is
	})
}

// judge decides the state of the service, and which of its troubles are shown.
func (x *exam) judge(troubles []*trouble) {
	d := &x.d
	certain := slices.DeleteFunc(slices.Clone(troubles), func(t *trouble) bool { return t.tentative })
	d.OutageSince = x.outageSince()
	outage := !d.OutageSince.IsZero()
	switch {
	case len(certain) > 0 && x.lasting == 0:
		d.State, d.Since, x.problem = satl.Down, slices.MaxFunc(certain, bySince).since, certain[0].explain()
	case len(certain) > 0:
		d.State, d.Since, x.problem = satl.Degraded, slices.MinFunc(certain, bySince).since, certain[0].explain()
	case outage && x.Now.Sub(d.OutageSince) >= outageLimit:
		d.State, d.Since, x.problem = satl.Down, d.OutageSince, x.outageProblem(troubles)
	case d.Rollout.Active():
		d.State, d.Since = satl.Updating, d.Rollout.Started
	case d.Serving < d.Desired, x.lacking:
		d.State, d.Since = satl.Updating, x.startingSince()
	case x.completed > 0 && facts.MayComplete(&x.Service.Spec):
		d.State, d.Since = satl.Exited, x.healthySince()
	default:
		d.State, d.Since = satl.Healthy, x.healthySince()
	}
	if outage && d.State == satl.Down { // its present trouble may be only the last of several
		d.Since = loop.Earlier(d.Since, d.OutageSince)
	}
	x.also = x.otherProblem(certain)
	if x.problem == nil && len(troubles) > 0 {
		x.problem = troubles[0].explain()
	}
	if x.problem != nil {
		x.problem.Tentative = len(certain) == 0
	}
}

// otherProblem returns the problem of the newest or else the oldest trouble, if it is known to differ from the first, or nil.
func (x *exam) otherProblem(certain []*trouble) *problem.Problem {
	if len(certain) < 2 {
		return nil
	}
	for _, t := range []*trouble{slices.MaxFunc(certain, bySince), slices.MinFunc(certain, bySince)} {
		if t.since.Equal(certain[0].since) { // it is the first, which has been explained
			continue
		}
		p := t.explain()
		_, examined := x.Evidence[p.TaskID]
		vague := !examined && p.Kind() == satl.ProbeFails
		if p.TaskID != "" && !p.SameCause(x.problem) && !vague {
			return p
		}
	}
	return nil
}

// startingSince returns when the oldest task was created that does not serve yet.
func (x *exam) startingSince() (since time.Time) {
	for _, s := range x.replicas {
		if at := created(s.task); s.serving == 0 && !s.completed && (since.IsZero() || at.Before(since)) {
			since = at
		}
	}
	return cmp.Or(since, x.updatedAt())
}

// healthySince returns when the last task began to serve, or completed.
func (x *exam) healthySince() (since time.Time) {
	for _, s := range x.replicas {
		at := task.Since(s.task)
		if well := condition.Of(s.task).WellSince; well.After(created(s.task)) { // or else the clock of its node is wrong
			at = loop.Earlier(at, well)
		}
		since = loop.Later(since, at)
	}
	return cmp.Or(since, x.updatedAt())
}

// trouble is a problem of one slot, or of the service.
type trouble struct {
	explain   func() *problem.Problem // only one of thousands is shown
	since     time.Time
	tentative bool // it may be no more than a slow start
}

// noTrouble ends a list of rules: all is well.
var noTrouble = &trouble{}

func bySince(a, b *trouble) int { return a.since.Compare(b.since) }

// troubleWith returns the trouble with a problem that has lasted since its time.
func troubleWith(p *problem.Problem) *trouble { return &trouble{explain: p.Clone, since: p.At} }

// tentativeIf marks a trouble as one that may pass by itself.
func (t *trouble) tentativeIf(is bool) *trouble {
	t.tentative = is
	return t
}

// firstOf returns the result of the first rule that applies to some facts, or nil.
func firstOf[Facts, Result any](facts Facts, rules ...func(Facts) *Result) *Result {
	for _, rule := range rules {
		if result := rule(facts); result != nil {
			return result
		}
	}
	return nil
}
