// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"fmt"
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/fault"
	"satld/internal/revision"
	"satld/internal/storepeek"
	"satld/internal/traits"
)

// Rollback is what returns a stack to a release.
type Rollback struct {
	To       uint64
	Specs    []*api.ServiceSpec // copies
	Added    []string           // services to remove, which others may use until they are back
	InTheWay []string           // services to remove first, because they have a port or data of the release
	Notes    []string           // why other services stay as they are
}

// PlanRollback plans the return to a release, or for 0 to the Target. The stack must exist.
func (s *Stack) PlanRollback(number uint64) (Rollback, error) {
	target, err := s.chooseTarget(number)
	if err != nil {
		return Rollback{}, err
	}
	p := Rollback{To: target.Number}
	for _, name := range target.Names() {
		spec := s.Spec(target, name)
		if spec == nil {
			return Rollback{}, fault.Conflict("cannot return to release %d: revision %d of service %s is no longer kept", p.To, target.Services[name].Revision, name)
		}
		svc, exists := s.live[name]
		same, oneOff := exists && equivalent(spec, &svc.Spec), target.Services[name].OneOff
		switch {
		case same && (oneOff || isJob(spec)):
		case same && svc.history.Current().Outcome != revision.Failed:
		case oneOff && !isJob(spec):
			p.Notes = append(p.Notes, fmt.Sprintf("service %s is left as it is: it runs once, and a rollback would run it again", name))
		default:
			p.Specs = append(p.Specs, spec.Copy())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.live)) {
		if _, ok := target.Services[name]; !ok {
			s.planRemoval(&p, name)
		}
	}
	return p, nil
}

func (s *Stack) chooseTarget(number uint64) (*Release, error) {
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
func (s *Stack) planRemoval(p *Rollback, name string) {
	svc := s.live[name]
	ends := isJob(&svc.Spec) || s.Current().Services[name].OneOff
	runs := slices.ContainsFunc(storepeek.TasksOf(s.tx, svc.ID), func(t *api.Task) bool {
		return active(t) && t.Status.State >= api.TaskStateStarting
	})
	switch {
	case ends && runs:
		p.Notes = append(p.Notes, fmt.Sprintf("service %s is not part of release %d, but is in the middle of a run: repeat the rollback later to remove it", name, p.To))
	case slices.ContainsFunc(p.Specs, func(spec *api.ServiceSpec) bool { return sharePort(spec, &svc.Spec) || s.takesData(spec, &svc.Spec) }):
		p.InTheWay = append(p.InTheWay, name)
	default:
		p.Added = append(p.Added, name)
	}
}

// takesData reports whether a restored service returns to data that an added one has, as after a change of its name.
func (s *Stack) takesData(restored, added *api.ServiceSpec) bool {
	var before traits.Description
	if svc, exists := s.live[restored.Annotations.Name]; exists {
		before = traits.OfService(&svc.Spec)
	}
	return len(traits.OfService(restored).TakesFrom(traits.OfService(added), before)) > 0
}

func sharePort(a, b *api.ServiceSpec) bool {
	if a.Endpoint == nil || b.Endpoint == nil {
		return false
	}
	for _, x := range a.Endpoint.Ports {
		same := func(y *api.PortConfig) bool { return x.PublishedPort == y.PublishedPort && x.Protocol == y.Protocol }
		if x.PublishedPort != 0 && slices.ContainsFunc(b.Endpoint.Ports, same) {
			return true
		}
	}
	return false
}
