// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/orchestrator/links"
)

// awaited returns the services and jobs without which a task cannot start, by the names in its labels.
func awaited(t *api.Task) []string {
	if t.DesiredState < api.TaskStateRunning {
		return taskstate.Of(t).Awaits
	}
	if t.Status.State != api.TaskStateStarting {
		return nil
	}
	if c := condition.Of(t); c.Excused() {
		return []string{c.Outage.Service}
	}
	return nil
}

// lookAtOthers sets Coming and Stopped, from the tasks and Required. known has the results of isComing so far, by the IDs of services.
func (in *Input) lookAtOthers(tx store.ReadTx, known map[string]bool) {
	isAwaited := map[string]bool{}
	for name := range in.Required {
		isAwaited[name] = false
	}
	for _, t := range in.Tasks {
		for _, name := range awaited(t) {
			isAwaited[name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(isAwaited)) {
		full, exists := links.FullName(tx, in.Service.Spec.Annotations.Labels, name)
		if !exists {
			continue
		}
		switch other := storepeek.ServiceNamed(tx, full); {
		case facts.Stopped(&other.Spec): // not coming, although it can have a rollout, which is held for ever
			in.Stopped = append(in.Stopped, name)
		case isAwaited[name] && isComing(in, tx, other, known):
			in.Coming = append(in.Coming, name)
		}
	}
}

// isComing reports whether another service starts, or a job runs, within its own deadlines, or has just done so.
func isComing(in *Input, tx store.ReadTx, svc *api.Service, known map[string]bool) bool {
	if is, ok := known[svc.ID]; ok {
		return is
	}
	known[svc.ID] = false // for a cycle
	// It gets no Served: a database that is down while it recovers is still coming.
	other := Input{ServiceView: viewOf(tx, svc, in.Nodes), Now: in.Now}
	other.lookAtOthers(tx, known)
	d := examine(&other).d
	runs := d.Job && slices.ContainsFunc(other.Tasks, func(t *api.Task) bool { return t.Status.State <= api.TaskStateRunning })
	arrived := (d.Job || d.Serving > 0) && in.Now.Sub(d.Since) < stepLimit
	known[svc.ID] = d.State == satl.Updating || d.State.Settled() && (runs || arrived)
	return known[svc.ID]
}

// followsOthers reports whether a slot has not failed, and waits only for what is coming, as in a first deploy.
func (s slotFacts) followsOthers() bool {
	names := awaited(s.task)
	missing := slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(s.Coming, name) })
	return len(names) > 0 && !missing && s.failingSince.IsZero()
}
