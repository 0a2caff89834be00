// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"io"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/portaddr"
	"satld/internal/model/route"
)

// CheckOneOff returns the error with which PrepareOneOff would refuse a stack. It changes nothing, and prints nothing.
func CheckOneOff(ctx context.Context, d Daemon, stack Stack) error {
	d.Out, d.Err = io.Discard, io.Discard
	_, err := checkedPlan(ctx, d, withoutPorts(stack).withValidNames())
	return err
}

// withoutPorts returns the stack of a one-off command. That publishes nothing, so another project may have its ports and routes.
func withoutPorts(stack Stack) Stack {
	complete := stack.Complete
	stack.Complete = func(spec *swarm.ServiceSpec) {
		complete(spec)
		delete(spec.Labels, portaddr.Label)
		for _, labels := range []map[string]string{spec.Labels, spec.TaskTemplate.ContainerSpec.Labels} {
			if route.In(labels) { // without any, its probe may lack a port
				labels[route.Label] = "http://one-off.invalid/" + spec.Name
			}
		}
		for i := range spec.EndpointSpec.Ports {
			spec.EndpointSpec.Ports[i].PublishedPort = 0
		}
	}
	return stack
}

// PrepareOneOff creates the networks, secrets and configs of a stack with one service, and returns the spec for a
// one-off command of it. It changes no service.
func PrepareOneOff(ctx context.Context, d Daemon, stack Stack) (swarm.ServiceSpec, error) {
	p, err := NewPlan(ctx, d, withoutPorts(stack))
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
