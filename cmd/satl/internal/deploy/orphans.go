// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"slices"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/traits"
)

// checkOrphan refuses to start a service on the data of one that has left the file and keeps running, if it looks like
// that service under a new name. About any other it only warns: a project may be deployed from several files in turn.
func (p *Plan) checkOrphan(ctx context.Context, orphan *swarm.Service, removeFlag string) error {
	old := traits.OfRequest(&orphan.Spec)
	for _, s := range p.Services {
		var before traits.Description
		if s.Before != nil && !isScaledToZero(s.Before.Spec) {
			before = traits.OfRequest(&s.Before.Spec)
		}
		next := traits.OfRequest(&s.declared)
		taken := next.TakesFrom(old, before)
		if len(taken) == 0 {
			continue
		}
		if tasks, err := p.daemon.liveTasks(ctx, orphan); err != nil || len(tasks) == 0 {
			return err
		}
		conflict := fmt.Sprintf("service %s would write to %s beside service %s, which is no longer in the file", s.Name, taken[0], orphan.Spec.Name)
		if repositoryOf(s.declared) == repositoryOf(orphan.Spec) || mountsAlike(next, taken) {
			return fmt.Errorf("%s: to replace that orphan, use %s. If the two share the data by design, deploy their files together", conflict, removeFlag)
		}
		p.daemon.warn("%s: to remove that orphan, use %s", conflict, removeFlag)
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
