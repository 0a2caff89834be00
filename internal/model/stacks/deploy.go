// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"cmp"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/depends"
	"satld/internal/model/deploys"
	"satld/internal/model/facts"
	"satld/internal/model/revision"
	"satld/internal/model/traits"
	"satld/internal/store/limits"
)

// planner fits a new deploy to a stack.
type planner struct{ *Stack }

// Plan compares a new deploy with the stack, and puts it in order. It returns the running deploys that this ends.
func (s *Stack) Plan(d *deploys.Deploy) (superseded []*deploys.Deploy, _ error) {
	d.State, d.Created, d.Base = satl.DeployRunning, s.now, cmp.Or(s.Current(), &Release{}).Number
	plan := planner{s}
	plan.passReplicas(d)
	labels := s.labels()
	for _, it := range d.Items {
		it.Known, it.Changes = s.Mark(it.Name), !s.has(it)
		if d.Atomic {
			it.Before = plan.before(it)
		}
		if !it.Remove {
			labels[it.Name] = it.Spec.Annotations.Labels
		}
	}
	for i, old := range s.Running {
		tooMany := len(s.Running)-i >= limits.StackReleases
		if !tooMany && !supersedes(d, old) {
			if repeats(d, old) {
				inherit(d, old)
			}
			continue
		}
		if err := noteDropped(d, old); err != nil {
			return nil, err
		}
		if !updatesAdded(d, old) {
			inherit(d, old)
		}
		old.End(satl.DeploySuperseded, "another deploy, a restart or a rollback has replaced this one")
		if d.Undoes && old.Release == d.Base {
			old.Undo, old.Reason = d.ID, "another deploy of the same release has failed"
		}
		superseded = append(superseded, old)
	}
	graph := depends.NewGraph(s.Name, labels)
	if d.Kind != deploys.Rollback {
		plan.spareMigrations(d, graph)
	}
	return superseded, d.Order(graph, plan.enforced, plan.takes)
}

// labels returns those of each service, by its name.
func (s *Stack) labels() map[string]map[string]string {
	labels := map[string]map[string]string{}
	for name, svc := range s.live {
		labels[name] = svc.Spec.Annotations.Labels
	}
	return labels
}

// has reports whether a service already is as an item wants it.
func (s *Stack) has(it *deploys.Item) bool {
	svc, exists := s.live[it.Name]
	if it.Remove {
		return !exists
	}
	return exists && revision.Same(&svc.Spec, it.Spec.ServiceSpec)
}

// Mark returns the present mark of a service.
func (s *Stack) Mark(name string) deploys.Mark {
	svc, exists := s.live[name]
	if !exists {
		return deploys.Mark{}
	}
	return deploys.Mark{ID: svc.ID, Revision: svc.history.Current().Number, Stopped: facts.Stopped(&svc.Spec)}
}

// before returns what undoing an item returns to: the last revision that worked.
func (s planner) before(it *deploys.Item) deploys.Before {
	svc, exists := s.live[it.Name]
	if !exists {
		return deploys.Before{Absent: !it.Remove}
	}
	if !it.Changes {
		return deploys.Before{} // even if its revision has failed: a database may have converted its data
	}
	return deploys.Before{Spec: deploys.Spec{ServiceSpec: cmp.Or(svc.history.Stable(), svc.history.Current()).Spec}}
}

// enforced reports whether the start order of the orchestrator is enough for a service that needs another one to be healthy.
func (s planner) enforced(it, dependency *deploys.Item) bool {
	other, exists := s.live[dependency.Name]
	switch {
	case hasJobMode(dependency.Spec.ServiceSpec): // updates wait for it too
		return true
	case !exists:
		return it.Known.ID == ""
	case it.Spec.Annotations.Labels[depends.LabelCompose] != "", facts.IsMigration(it.Spec.Annotations.Labels):
		return false // as in Docker Compose, it must be healthy even if it is unchanged
	}
	current := other.history.Current()
	return !dependency.Changes && current.Outcome != revision.RollingOut && !current.FailsSoFar()
}

// takes reports whether an item gets a port or data that another one gives up.
func (s planner) takes(it, other *deploys.Item) bool {
	from, exists := s.live[other.Name]
	if !exists || it.Remove || other.Last || !other.Changes {
		return false
	}
	if other.Remove && sameReplica(it.Spec.ServiceSpec, &from.Spec) {
		return true
	}
	if sharePort(it.Spec.ServiceSpec, &from.Spec) {
		return other.Remove || !sharePort(it.Spec.ServiceSpec, other.Spec.ServiceSpec)
	}
	taken := s.takenData(it.Spec.ServiceSpec, &from.Spec)
	if len(taken) > 0 && !other.Remove {
		taken = slices.DeleteFunc(taken, traits.OfService(other.Spec.ServiceSpec).Writes)
	}
	return len(taken) > 0
}

// StepOf returns the step that writes some items of a deploy, and its specs.
func StepOf(d *deploys.Deploy, due []*deploys.Item) (step Step, specs []*api.ServiceSpec) {
	step = Step{Stack: d.Stack, Deploy: d.ID, File: d.File, Returns: d.Returns, Undo: d.Undoes}
	for _, it := range due {
		if it.Remove {
			step.Remove = append(step.Remove, it.Name)
		} else {
			specs = append(specs, it.Spec.Copy())
		}
	}
	for _, it := range d.Items {
		switch {
		case it.Remove:
		case it.Written.IsZero() && it.Changes:
			step.Later = append(step.Later, it.Name)
		case it.Result == satl.ResultFailed, it.Result == satl.ResultTimedOut:
			step.Failed = append(step.Failed, it.Name)
		}
		if it.OneOff {
			step.OneOff = append(step.OneOff, it.Name)
		}
	}
	return step, specs
}

// Note records that the transaction has written some items of a deploy.
func (s *Stack) Note(d *deploys.Deploy, due []*deploys.Item) {
	var written []string
	for _, it := range due {
		if old, exists := s.live[it.Name]; exists {
			it.Existed, it.Status = true, old.UpdateStatus
		}
		if !it.Remove {
			written = append(written, it.Name)
		}
	}
	if d.Kind == deploys.Restart {
		s.readServices()
		ledger{s}.catchUp()
	} else {
		step, _ := StepOf(d, due)
		d.Release = cmp.Or(s.Follow(step, written).Release, d.Release)
	}
	for _, it := range due {
		it.Known = s.Mark(it.Name)
	}
}

// Held returns the services that a running deploy has yet to write or remove.
func (s *Stack) Held() (names []string) {
	for _, d := range s.Running {
		for _, it := range d.Items {
			if it.Held() {
				names = append(names, it.Name)
			}
		}
	}
	return union(names, nil)
}
