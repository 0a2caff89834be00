// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/facts"
	"satld/internal/model/replica"
	"satld/internal/model/traits"
)

// identifyReplicas gives the services of a Compose project their mark and their replica.ID, and keeps their restart policy.
// renew, which may be nil, selects those that get a new ID.
func (p *Plan) identifyReplicas(ctx context.Context, renew func(service string) bool) error {
	for _, s := range p.Services {
		if err := p.daemon.keepRestarts(ctx, s); err != nil {
			return err
		}
		if !traits.RequestLifetime(&s.declared).IsJob() {
			facts.MarkCompose(s.declared.Labels)
		}
		if err := p.daemon.identify(ctx, &s.declared, s.Before); err != nil {
			return err
		}
		s.renewed = renew != nil && renew(s.Key()) && traits.OfRequest(&s.declared).Lifetime != traits.JobMode
		if s.renewed {
			s.declared.Labels = replica.NewID().Put(s.declared.Labels)
		}
	}
	return nil
}

// identify gives a spec the ID of the deployed service, which may be nil. A replicated service without one gets its first.
func (d Daemon) identify(ctx context.Context, spec *swarm.ServiceSpec, deployed *swarm.Service) error {
	var id replica.ID
	if deployed != nil {
		id = replica.In(deployed.Spec.Labels)
	}
	needsID := traits.OfRequest(spec).KeepsReplica() && spec.Mode.Global == nil
	if id == "" && needsID && deployed != nil {
		tasks, err := d.liveTasks(ctx, deployed)
		if err != nil {
			return err
		}
		for _, t := range tasks {
			if c := t.Status.ContainerStatus; c != nil { // its data may be stored under its host name
				id = cmp.Or(id, replica.OfContainer(c.ContainerID))
			}
		}
	}
	if id == "" && needsID {
		id = replica.NewID()
	}
	spec.Labels = id.Put(spec.Labels)
	return nil
}

// liveTasks returns the tasks of a service that run or are about to, by slot and then oldest first.
func (d Daemon) liveTasks(ctx context.Context, s *swarm.Service) ([]swarm.Task, error) {
	tasks, err := d.TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", s.ID))})
	if err != nil {
		return nil, fmt.Errorf("list the tasks of service %s: %w", s.Spec.Name, err)
	}
	slices.SortFunc(tasks, func(a, b swarm.Task) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), a.CreatedAt.Compare(b.CreatedAt))
	})
	return slices.DeleteFunc(tasks, func(t swarm.Task) bool {
		return t.DesiredState != swarm.TaskStateRunning && t.DesiredState != swarm.TaskStateReady
	}), nil
}
