// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"

	"satld/internal/model/depends"
	"satld/internal/model/deploys"
	"satld/internal/model/portaddr"
	"satld/internal/model/revision"
	"satld/internal/model/route"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
)

// Rollback is what returns a stack to a release.
type Rollback struct {
	To       uint64
	Specs    []*api.ServiceSpec // copies
	Added    []string           // services to remove, which others may use until they are back
	InTheWay []string           // services to remove first, because they have a port or data of the release
	Abandons []string           // see deploys.Deploy
	Notes    []string           // why other services stay as they are
}

// PlanRollback plans the return to a release, or for 0 to the Target. The stack must exist.
func (s *Stack) PlanRollback(number uint64) (Rollback, error) {
	target, err := undoer{s}.chooseTarget(number)
	if err != nil {
		return Rollback{}, err
	}
	p := Rollback{To: target.Number}
	for _, name := range target.Names() {
		spec := s.Spec(target, name)
		if spec == nil {
			return Rollback{}, fault.Conflict("cannot return to release %d: revision %d of service %s is no longer kept", p.To, target.Services[name].Revision, name)
		}
		s.planReturn(&p, spec, target.Services[name].OneOff)
	}
	for _, name := range slices.Sorted(maps.Keys(s.live)) {
		if _, ok := target.Services[name]; !ok {
			undoer{s}.planRemoval(&p, name)
		}
	}
	return p, nil
}

// planReturn decides about a service that should have an earlier spec.
func (s *Stack) planReturn(p *Rollback, spec *api.ServiceSpec, oneOff bool) {
	spec = spec.Copy()
	if note := (undoer{s}).returnReplica(spec); note != "" {
		p.Notes = append(p.Notes, note)
	}
	name := spec.Annotations.Name
	svc, exists := s.live[name]
	same := exists && equivalent(spec, &svc.Spec)
	oneOff = oneOff || traits.LifetimeOf(spec).IsJob() // a migration may have been deployed without its clients
	switch {
	case same && oneOff:
	case same && svc.history.Current().Outcome != revision.Failed:
	case oneOff && !hasJobMode(spec):
		p.Abandons = append(p.Abandons, name)
		p.Notes = append(p.Notes, fmt.Sprintf("service %s is left as it is: it runs once, and a rollback would run it again", name))
	default:
		p.Specs = append(p.Specs, spec)
	}
}

// PlanUndo plans the return of the services that a deploy has changed, with their migrations. To is 0 unless a release has the result.
func (s *Stack) PlanUndo(d *deploys.Deploy) (p Rollback, _ error) {
	if d.Base == 0 || s.Current() == nil {
		return p, fault.Conflict("stack %s has no earlier release", s.Name)
	}
	if !slices.ContainsFunc(d.Items, (*deploys.Item).Applied) {
		return p, fault.Conflict("the deploy has changed no service")
	}
	result := map[string]*api.ServiceSpec{}
	for name, svc := range s.live {
		result[name] = &svc.Spec
	}
	var added []string
	jobs := undoer{s}.jobsOfReturning(d)
	for _, name := range slices.Sorted(maps.Keys(jobs)) {
		result[name] = jobs[name]
		s.planReturn(&p, jobs[name], true)
	}
	for _, it := range d.Items {
		switch {
		case jobs[it.Name] != nil, !it.Applied():
		case !it.Before.Absent:
			result[it.Name] = it.Before.Spec.ServiceSpec
			wasOneOff := s.last(func(r *Release) bool { return r.Number == d.Base && r.Services[it.Name].OneOff }) != nil
			s.planReturn(&p, it.Before.Spec.ServiceSpec, it.OneOff || wasOneOff)
		case result[it.Name] != nil:
			delete(result, it.Name)
			added = append(added, it.Name)
		}
	}
	if r := s.last(func(r *Release) bool { return r.Number <= d.Base && s.consistsOf(r, result) }); r != nil {
		p.To = cmp.Or(r.Returns, r.Number)
	}
	for _, name := range added {
		undoer{s}.planRemoval(&p, name)
	}
	return p, nil
}

func (s *Stack) consistsOf(r *Release, specs map[string]*api.ServiceSpec) bool {
	differs := func(name string) bool { return !equivalent(s.Spec(r, name), specs[name]) }
	return len(r.Services) == len(specs) && !slices.ContainsFunc(r.Names(), differs)
}

// undoer works out what a rollback of a stack restores.
type undoer struct{ *Stack }

// jobsOfReturning returns the jobs that the undone services wait for, as they were released with them. A service returns
// to its last revision that worked, which can be older than its job's. Its file would then run an old migration again.
func (s undoer) jobsOfReturning(d *deploys.Deploy) map[string]*api.ServiceSpec {
	returning := slices.DeleteFunc(slices.Clone(d.Items), func(it *deploys.Item) bool { return !it.Applied() || it.Before.Absent })
	labels := s.labels()
	for _, it := range returning {
		labels[it.Name] = it.Before.Spec.Annotations.Labels
	}
	undone := depends.NewGraph(s.Name, labels)
	jobs := map[string]*api.ServiceSpec{}
	for _, it := range returning {
		release := s.releaseOf(it.Name, it.Before.Spec.ServiceSpec, d.Base)
		if release == nil {
			continue
		}
		for _, name := range s.awaitedBy(d, it, undone) {
			spec := s.Spec(release, name)
			if spec != nil && hasJobMode(spec) && !s.onlyFailed(release, name) {
				jobs[name] = spec
			}
		}
	}
	return jobs
}

// onlyFailed reports whether a job has failed in a release, and had not completed with that spec in an earlier one.
func (s undoer) onlyFailed(release *Release, job string) bool {
	if s.revisionOf(release, job).Outcome != revision.Failed {
		return false
	}
	completed := func(r *Release) bool {
		same := r.Number < release.Number && equivalent(s.Spec(r, job), s.Spec(release, job))
		return same && s.revisionOf(r, job).Outcome == revision.Completed
	}
	return s.last(completed) == nil
}

// awaitedBy returns the services that an item waits for, now or once it is undone. It leaves out those that others have deployed since.
func (s undoer) awaitedBy(d *deploys.Deploy, it *deploys.Item, undone depends.Graph) (names []string) {
	for _, w := range it.Waits {
		names = append(names, w.Name)
	}
	base := s.Numbered(d.Base)
	if it.Before.Left { // what the unfinished deploy has changed is this one's to undo
		base = cmp.Or(s.Numbered(d.Release), base)
	}
	for _, on := range undone[it.Name] {
		svc, exists := s.live[on.Name] // the deploy may have removed it
		untouched := exists && base != nil && equivalent(s.Spec(base, on.Name), &svc.Spec)
		if untouched || d.Item(on.Name) != nil {
			names = append(names, on.Name)
		}
	}
	return names
}

// releaseOf returns the last release up to a number that has given a service a spec, or nil.
func (s undoer) releaseOf(name string, spec *api.ServiceSpec, upTo uint64) *Release {
	return s.last(func(r *Release) bool {
		reached := r.Number <= upTo && !slices.Contains(r.Pending, name)
		return reached && equivalent(s.Spec(r, name), spec)
	})
}

// undoTargets returns the releases from which jobsOfReturning would take the jobs.
func (s undoer) undoTargets() (all []*Release) {
	for name, svc := range s.live {
		if stable := svc.history.Stable(); stable != nil && !hasJobMode(stable.Spec) {
			all = append(all, s.releaseOf(name, stable.Spec, math.MaxUint64))
		}
	}
	return all
}

// Deploy returns the deploy that carries out a rollback. With keepAdded, it removes the added services last.
func (p Rollback) Deploy(stack string, keepAdded bool) *deploys.Deploy {
	d := &deploys.Deploy{ID: identity.NewID(), Stack: stack, Kind: deploys.Rollback, Returns: p.To, Notes: p.Notes, Abandons: p.Abandons}
	d.Add(p.Specs, p.InTheWay)
	for _, name := range p.Added {
		d.Items = append(d.Items, &deploys.Item{Name: name, Remove: true, Last: keepAdded})
	}
	return d
}

func (s undoer) chooseTarget(number uint64) (*Release, error) {
	if number == 0 {
		if target := s.Target(); target != nil {
			return target, nil
		}
		return nil, fault.Conflict("stack %s has no earlier release that completed: see 'satl stack versions %[1]s'", s.Name)
	}
	target := s.Numbered(number)
	if target == nil || len(target.Services) == 0 {
		return nil, fault.NotFound("stack %s has no release %d: see 'satl stack versions %[1]s'", s.Name, number)
	}
	if target == s.Current() {
		return nil, fault.Conflict("release %d is the current one of stack %s", number, s.Name)
	}
	return target, nil
}

// planRemoval decides about a service that the release lacks.
func (s undoer) planRemoval(p *Rollback, name string) {
	svc := s.live[name]
	ends := traits.LifetimeOf(&svc.Spec).IsJob() || s.Current().Services[name].OneOff
	runs := slices.ContainsFunc(storepeek.TasksOf(s.tx, svc.ID), running)
	switch {
	case ends && runs:
		p.Abandons = append(p.Abandons, name)
		p.Notes = append(p.Notes, fmt.Sprintf("service %s was added since, but is in the middle of a run: remove it later", name))
	case slices.ContainsFunc(p.Specs, func(spec *api.ServiceSpec) bool {
		return sharePort(spec, &svc.Spec) || shareRoute(spec, &svc.Spec) || sameReplica(spec, &svc.Spec) || len(s.takenData(spec, &svc.Spec)) > 0
	}):
		p.InTheWay = append(p.InTheWay, name)
	default:
		p.Added = append(p.Added, name)
	}
}

// takenData returns the data of another service that a service gains with its next spec, as after a change of its name.
func (s *Stack) takenData(next, other *api.ServiceSpec) []traits.Data {
	var before traits.Description
	if svc, exists := s.live[next.Annotations.Name]; exists {
		before = traits.OfService(&svc.Spec)
	}
	return traits.OfService(next).TakesFrom(traits.OfService(other), before)
}

func shareRoute(a, b *api.ServiceSpec) bool {
	others := route.Of(b.Annotations.Labels)
	return slices.ContainsFunc(route.Of(a.Annotations.Labels), func(r route.Route) bool { return slices.ContainsFunc(others, r.Overlaps) })
}

func sharePort(a, b *api.ServiceSpec) bool {
	if a.Endpoint == nil || b.Endpoint == nil {
		return false
	}
	for _, x := range a.Endpoint.Ports {
		if slices.ContainsFunc(b.Endpoint.Ports, func(y *api.PortConfig) bool { return portaddr.Overlap(x, y) }) {
			return true
		}
	}
	return false
}
