// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"fmt"
	"slices"

	"github.com/distribution/reference"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/deploys"
	"satld/internal/model/replica"
	"satld/internal/model/revision"
	"satld/internal/model/traits"
)

// This file keeps the replica.ID of a service that a deploy creates in place of an earlier one.

// Renames reports whether a new service is a removed one under another name: it takes over that service's
// data with the same image, in any version.
func Renames(created, removed *api.ServiceSpec) bool {
	taken := traits.OfService(created).TakesFrom(traits.OfService(removed), traits.Description{})
	return len(taken) > 0 && repositoryOf(created) == repositoryOf(removed)
}

func repositoryOf(spec *api.ServiceSpec) string {
	c := spec.Task.GetContainer()
	if c == nil {
		return ""
	}
	named, err := reference.ParseNormalizedNamed(c.Image)
	if err != nil {
		return c.Image // an ID
	}
	return named.Name()
}

// StartsAfresh reports whether a deploy asks for a new service without any earlier identity, as --renew-anon-volumes does.
func StartsAfresh(created *api.ServiceSpec) bool { return created.Task.ForceUpdate > 0 }

// passReplicas gives the services that a deploy creates, or that get their first ID from it, the IDs that their data has.
func (s planner) passReplicas(d *deploys.Deploy) {
	var removed []*api.ServiceSpec
	for _, it := range d.Items {
		if svc, exists := s.live[it.Name]; exists && it.Remove && !it.Last && idOf(&svc.Spec) != "" {
			removed = append(removed, &svc.Spec)
		}
	}
	for _, it := range d.Items {
		if it.Remove {
			continue
		}
		spec := it.Spec.ServiceSpec
		if svc, exists := s.live[it.Name]; exists {
			if idOf(&svc.Spec) == "" { // or else the stored ID would look like that of another deploy
				spec.Annotations.Labels = revision.ReplicaAfter(s.tx, svc.Service, spec).Put(spec.Annotations.Labels)
			}
			continue
		}
		if d.Kind != deploys.Rollback && StartsAfresh(spec) {
			continue
		}
		if i := slices.IndexFunc(removed, func(old *api.ServiceSpec) bool { return Renames(spec, old) }); i >= 0 {
			spec.Annotations.Labels = idOf(removed[i]).Put(spec.Annotations.Labels)
			it.Renamed, removed = true, slices.Delete(removed, i, i+1)
		}
	}
}

// returnReplica adapts an earlier spec of a service to the ID that the service has had since. It returns a note
// for the user if that is another one, or "".
func (s undoer) returnReplica(spec *api.ServiceSpec) (note string) {
	name := spec.Annotations.Name
	last := s.lastSpec(name)
	if last == nil || !revision.Renewed(spec, last) {
		return ""
	}
	svc, exists := s.live[name]
	if !exists {
		spec.Annotations.Labels = idOf(last).Put(spec.Annotations.Labels)
	} else if svc.history.Current().Outcome != revision.Completed {
		return "" // the orchestrator knows whether the renewal has taken effect
	}
	return fmt.Sprintf("service %s keeps its renewed hostname and unnamed volumes, because a rollback changes no data", name)
}

// lastSpec returns the spec that a service has, or had before its removal, or nil.
func (s undoer) lastSpec(name string) *api.ServiceSpec {
	if svc, exists := s.live[name]; exists {
		return &svc.Spec
	}
	if r := s.last(func(r *Release) bool { return s.Spec(r, name) != nil }); r != nil {
		return s.Spec(r, name)
	}
	return nil
}

func idOf(spec *api.ServiceSpec) replica.ID { return replica.In(spec.Annotations.Labels) }

func sameReplica(a, b *api.ServiceSpec) bool { return idOf(a) != "" && idOf(a) == idOf(b) }
