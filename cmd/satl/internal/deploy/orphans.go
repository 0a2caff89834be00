// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"slices"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/facts"
	"satld/internal/model/traits"
)

// checkStaying refuses to start a service on the data of one that keeps running although the file no longer gives it that
// data. An orphan that does not look like the same service gets a warning only: a project may be deployed from several files in turn.
func (p *Plan) checkStaying(ctx context.Context, stack Stack, other *swarm.Service) error {
	old, key := traits.OfRequest(&other.Spec), Key(other.Spec)
	defined := stack.MountsOf != nil && stack.Defines(key)
	var inFile traits.Description
	if defined {
		inFile = traits.Describe(traits.Spec{Mounts: traits.Mounts(stack.MountsOf(key))}, traits.Seen{})
	}
	for _, s := range p.Services {
		var before traits.Description
		if s.Before != nil && !facts.IsScaledToZero(&s.Before.Spec) {
			before = traits.OfRequest(&s.Before.Spec)
		}
		next := traits.OfRequest(&s.declared)
		taken := slices.DeleteFunc(next.TakesFrom(old, before), inFile.Writes)
		if len(taken) == 0 {
			continue
		}
		if tasks, err := p.daemon.liveTasks(ctx, other); err != nil || len(tasks) == 0 {
			return err
		}
		conflict := fmt.Sprintf("service %s would write to %s beside service %s", s.Name, taken[0], other.Spec.Name)
		if defined {
			return fmt.Errorf("%s, which gives it up in the file: deploy both together", conflict)
		}
		conflict += ", which is no longer in the file: to replace that orphan, use " + stack.RemoveFlag
		if repositoryOf(s.declared) == repositoryOf(other.Spec) || mountsAlike(next, taken) {
			return fmt.Errorf("%s. If the two share the data by design, deploy their files together", conflict)
		}
		p.daemon.warn("%s", conflict)
	}
	return nil
}

// mountsAlike reports whether a service has some of the data at the same path in its containers.
func mountsAlike(d traits.Description, data []traits.Data) bool {
	for _, own := range d.Data {
		if slices.ContainsFunc(data, func(o traits.Data) bool { return own.Intersects(o) && own.Mount.Target == o.Mount.Target }) {
			return true
		}
	}
	return false
}

// repositoryOf returns the name of a service's image without tag and digest.
func repositoryOf(spec swarm.ServiceSpec) string {
	image := spec.TaskTemplate.ContainerSpec.Image
	if named, err := reference.ParseNormalizedNamed(image); err == nil { // or else it is an ID
		return named.Name()
	}
	return image
}

// orphanNames returns the names of the services that the deploy removes.
func (p *Plan) orphanNames() (names []string) {
	for _, s := range p.orphans {
		names = append(names, s.Spec.Name)
	}
	return names
}
