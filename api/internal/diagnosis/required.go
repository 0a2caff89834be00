// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/jobrun"
	"satld/internal/model/remedy"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// excuse returns the problem of a task whose condition blames a required service, and otherwise own, which
// is what the task itself shows.
func excuse(c condition.Condition, own *satl.Problem) *satl.Problem {
	if !c.Excused() || own.Kind == satl.StartFails {
		return own
	}
	name := fault.Line(c.Outage.Service)
	own.Evidence = append([]string{own.Cause}, own.Evidence...)
	own.Kind, own.Cause, own.Required = satl.RequiredDown, fault.Line(c.Outage.Why()), &satl.Required{Name: name}
	own.Advice = seeRequired(name)
	return own
}

// startedEarly returns the problem of a task that has failed while a dependency was still starting or migrating.
func (in Input) startedEarly(t *api.Task) *satl.Problem {
	p, name := in.failure(t), fault.Line(taskstate.Of(t).Restart.ExcusedBy)
	up, isUp := in.upSince[taskstate.Of(t).Restart.ExcusedBy]
	if isUp && failedAt(t).Sub(up) > healthcheck.RequiredGrace { // it has had the time to recover, so the fault is its own
		p.Evidence = append(p.Evidence, "this failure has spent no restart, because the task started before "+name+" was up")
		return p
	}
	p.Cause += "; not counted, because " + name + " was still starting or migrating"
	if isUp {
		p.Advice = name + " is up now, so its next start may succeed. If not: " + p.Advice
	} else {
		p.Advice = "It is restarted until its dependencies are up. See " + command("status", name) + "."
	}
	return p
}

// readUpSince returns since when the services that have excused failures are healthy, or the jobs done, by their names.
func (in Input) readUpSince(tx store.ReadTx) map[string]time.Time {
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
		if d := Of(other); d.State.Settled() && (d.Serving > 0 || !slices.ContainsFunc(other.Tasks, jobrun.Active)) {
			up[name] = d.Since
		}
	}
	return up
}

// mayBeExcused reports whether a task with dependencies has just failed, and the leader has yet to say whether that counts.
func (in Input) mayBeExcused(t *api.Task) bool {
	undecided := t.Status.State == api.TaskStateFailed && t.DesiredState == api.TaskStateRunning
	return undecided && len(in.Needs) > 0 && in.Now.Sub(changed(t)) < verdictLimit
}

// verdictLimit is how long the leader may take for that.
const verdictLimit = 5 * time.Second

// lastFailureOf returns why a task has failed, and whether that has counted.
func (in Input) lastFailureOf(t *api.Task) *satl.Problem {
	if taskstate.Of(t).Restart.ExcusedBy != "" && overdue(t) == "" {
		p := in.startedEarly(t)
		p.Tentative = true
		return p
	}
	p := in.failure(t)
	p.Tentative = in.mayBeExcused(t)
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
		if found, exists := fullName(tx, labels, name); exists {
			full[name] = found
		}
	}
	return full
}

// resolveRequired corrects a problem that names a required service as its task's node does, which knows only
// services that have tasks.
func (in Input) resolveRequired(p *satl.Problem) {
	if p.Required == nil {
		return
	}
	switch full, known := in.Required[p.Required.Name]; {
	case full != "":
		p.Required.Stopped = in.isStopped(p.Required.Name)
		p.Required.Name, p.Advice = full, seeRequired(full)
	case known:
		p.Cause, p.Advice = in.missingRequired(p.Required.Name)
	}
}

func seeRequired(name string) string {
	return fmt.Sprintf("See %s. Until it is back, these failures spend no restart budget, and replace no task that runs.", command("status", name))
}

// missingRequired returns the text and the advice for a required service that does not exist.
func (in Input) missingRequired(name string) (text, advice string) {
	existing := slices.DeleteFunc(slices.Sorted(maps.Keys(in.Required)), func(name string) bool { return in.Required[name] == "" })
	drop := remedy.Requires.To(strings.Join(existing, ","))
	if in.Service.Spec.Task.GetContainer().Labels[healthcheck.LabelRequires] != "" {
		drop.Replaces = []string{"container label " + healthcheck.LabelRequires}
	}
	return fault.Line("requires " + name + ", but no service has that name"),
		"Meanwhile no unhealthy task is replaced. Create that service, correct the name, or drop it" + in.how(drop)
}

// suspectRequired adds to the problem of a withdrawn task that a required service may hang unnoticed.
func suspectRequired(t *api.Task, own *satl.Problem) *satl.Problem {
	if names := swarmspec.RequiredBy(t); len(names) > 0 {
		own.Advice = fmt.Sprintf("It requires %s, which may hang although its own probe has not said so yet: see `satl status`. %s",
			strings.Join(names, " and "), own.Advice)
	}
	return own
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
