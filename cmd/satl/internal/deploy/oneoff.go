// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/portaddr"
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
