// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"slices"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/deploys"
	"satld/internal/model/facts"
	"satld/internal/model/revision"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
)

// This file has the rules for a deploy that meets another command.

// supersedes reports whether two deploys want different things. If they do not, both go on.
func supersedes(d, old *deploys.Deploy) bool {
	if d.Kind == deploys.Rollback && !d.Undoes {
		return true // it concerns the whole stack
	}
	return slices.ContainsFunc(d.Items, func(it *deploys.Item) bool {
		other := old.Item(it.Name)
		if other == nil {
			return false
		}
		if it.Remove || other.Remove {
			return it.Remove != other.Remove
		}
		return !revision.Same(it.Spec.ServiceSpec, other.Spec.ServiceSpec)
	})
}

// repeats reports whether a deploy has all services of one that it does not supersede.
func repeats(d, old *deploys.Deploy) bool {
	return !slices.ContainsFunc(old.Items, func(it *deploys.Item) bool { return !it.Remove && d.Item(it.Name) == nil })
}

// updatesAdded reports whether a deploy changes a service that an unfinished one has added. It then undoes only itself,
// because that service may serve by now, and a bad update is no reason to remove it.
func updatesAdded(d, old *deploys.Deploy) bool {
	return slices.ContainsFunc(d.Items, func(it *deploys.Item) bool {
		other := old.Item(it.Name)
		added := other != nil && other.Applied() && other.Before.Absent
		return added && it.Changes && !it.Remove
	})
}

// inherit makes an atomic deploy undo what an unfinished one would have undone, as far as that concerns its services.
func inherit(d, old *deploys.Deploy) {
	if !d.Atomic || !old.Atomic {
		return
	}
	for _, it := range d.Items {
		if other := old.Item(it.Name); other != nil && other.Applied() && !it.Before.Left {
			it.Before = other.Before
			it.Before.Left = true
			d.Base = min(d.Base, old.Base)
		}
	}
}

// noteDropped says which changes of a superseded deploy are lost. It refuses to lose one for a mere restart.
func noteDropped(d, old *deploys.Deploy) error {
	for _, it := range old.Items {
		switch {
		case !it.Held(), !it.Changes, d.Kind == deploys.Rollback, old.Kind == deploys.Restart:
		case d.Item(it.Name) == nil:
			d.Notes = append(d.Notes, "this ends a deploy that had not reached service "+it.Name+": deploy that again")
		case d.Kind == deploys.Restart:
			return fault.Conflict("a running deploy is going to update service %s: wait for that, or roll it back", it.Name)
		}
	}
	return nil
}

// spareMigrations keeps a deploy from replacing a dependency under a migration that is running.
func (s planner) spareMigrations(d *deploys.Deploy, graph depends.Graph) {
	for name, svc := range s.live {
		if traits.LifetimeOf(&svc.Spec) != traits.Migration || stops(d.Item(name), svc) {
			continue
		}
		for t := range storepeek.EachTaskOf(s.tx, svc.ID) {
			for _, on := range graph[name] {
				if it := d.Item(on.Name); running(t) && s.replacesServer(it) {
					it.Spares = append(it.Spares, deploys.Run{Service: name, TaskID: t.ID})
				}
			}
		}
	}
}

// replacesServer reports whether an item, which may be nil, changes a service that works. A migration may be waiting for the repair of any other.
func (s planner) replacesServer(it *deploys.Item) bool {
	if it == nil || !it.Changes || it.Known.ID == "" {
		return false
	}
	return slices.ContainsFunc(storepeek.TasksOf(s.tx, it.Known.ID), condition.Serving)
}

// stops reports whether an item, which may be nil, is meant to end the run of a service.
func stops(it *deploys.Item, svc service) bool {
	return it != nil && (it.Remove || facts.Stopped(it.Spec.ServiceSpec) || it.Spec.Task.ForceUpdate > svc.Spec.Task.ForceUpdate)
}

// Ended returns the runs that a deploy no longer needs to spare.
func (s *Stack) Ended(d *deploys.Deploy) (runs []deploys.Run) {
	for _, it := range d.Items {
		for _, run := range it.Spares {
			if t := storepeek.Task(s.tx, run.TaskID); t == nil || !running(t) {
				runs = append(runs, run)
			}
		}
	}
	return runs
}

// Overtaken returns what another command has done to a service of a running deploy, or "". The deploy must then end:
// its next write, or undoing it, would overrule that command.
func (s *Stack) Overtaken(d *deploys.Deploy) string {
	if s.rolledBackSince(max(d.Base, d.Release)) {
		return "the stack was rolled back" // by a client that writes the steps itself, so Plan has not seen it
	}
	for _, it := range d.Items {
		now := s.Mark(it.Name)
		switch {
		case now.Stopped && !it.Known.Stopped && !it.Remove && !facts.Stopped(it.Spec.ServiceSpec):
			return "service " + it.Name + " was stopped"
		case s.has(it): // perhaps by a deploy of the same file
		case now.ID == "" && it.Known.ID != "":
			return "service " + it.Name + " was removed"
		case now.ID != it.Known.ID, s.updatedSince(it.Name, it.Known.Revision):
			return "another update of service " + it.Name + " has replaced this one"
		case now.Revision > it.Known.Revision && hasJobMode(&s.live[it.Name].Spec):
			return "job " + it.Name + " was rolled back" // which starts no run, so the job would count as completed
		}
	}
	return ""
}

// rolledBackSince reports whether a rollback of the whole stack has followed a release.
func (s *Stack) rolledBackSince(number uint64) bool {
	return s.last(func(r *Release) bool { return r.Number > number && r.Returns != 0 && !r.Undo }) != nil
}

// updatedSince reports whether a service has a later revision that is no rollback.
func (s *Stack) updatedSince(name string, number uint64) bool {
	return slices.ContainsFunc(s.live[name].history, func(r revision.Revision) bool { return r.Number > number && r.Returns == 0 })
}
