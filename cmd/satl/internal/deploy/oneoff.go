// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/portaddr"
)

// PrepareOneOff creates the networks, secrets and configs of a stack with one service, and returns the spec for a
// one-off command of it. It changes no service.
func PrepareOneOff(ctx context.Context, d Daemon, stack Stack) (swarm.ServiceSpec, error) {
	complete := stack.Complete
	stack.Complete = func(spec *swarm.ServiceSpec) {
		complete(spec)
		// The command publishes nothing, so another project may have these ports.
		delete(spec.Labels, portaddr.Label)
		for i := range spec.EndpointSpec.Ports {
			spec.EndpointSpec.Ports[i].PublishedPort = 0
		}
	}
	p, err := NewPlan(ctx, d, stack)
	if err == nil {
		err = p.Prepare(ctx)
	}
	if err != nil {
		return swarm.ServiceSpec{}, err
	}
	return p.spec(p.Services[0]), nil
}

// WarnOfChanges names the deployed services that a deploy of the stack would restart. It changes nothing, and asks no registry.
// effect says what the command does about the difference.
func WarnOfChanges(ctx context.Context, d Daemon, stack Stack, effect string) {
	stack.DryRun, stack.Resolve = true, ResolveNever
	p, err := NewPlan(ctx, d, stack)
	if err != nil {
		d.warn("cannot compare the deployed services with the file: %v", err)
		return
	}
	for _, s := range p.Services {
		preview, err := p.Preview(ctx, s)
		if err != nil {
			d.warn("cannot compare service %s with the file: %v", s.Name, err)
		} else if preview.Restarts && len(preview.Changes) > 0 {
			d.warn("service %s differs from the file, and %s: use 'satl compose up %s'", s.Name, effect, s.Key())
		}
	}
}
