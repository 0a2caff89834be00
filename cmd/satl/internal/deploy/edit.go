// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/facts"
	"satld/internal/model/reason"
)

// NewEdit returns a plan for deployed services, which Edit changes without their file.
func NewEdit(d Daemon, stack string, services []swarm.Service) *Plan {
	p := &Plan{daemon: d, name: stack, secrets: &files{}, configs: &files{}}
	var all []*Service
	for _, s := range services {
		all = append(all, &Service{Name: s.Spec.Name, ID: s.ID, Before: &s, declared: s.Spec})
	}
	p.setServices(all)
	return p
}

// Edit changes the present spec of each service. It prints the verb, such as "Stopping", with their names.
func (p *Plan) Edit(ctx context.Context, services []*Service, verb string, change func(*swarm.ServiceSpec)) error {
	for _, s := range services {
		p.daemon.say("%s service %s", verb, s.Name)
		err := p.editOne(ctx, s, change)
		for try := 1; try < attempts && reason.SequenceConflict.Caused(err); try++ {
			err = p.editOne(ctx, s, change)
		}
		if err != nil {
			return fmt.Errorf("update service %s: %w", s.Name, err)
		}
	}
	return nil
}

// AnnounceRestart is like Edit for all services, but leaves the writes to Submit.
func (p *Plan) AnnounceRestart(ctx context.Context, verb string, change func(*swarm.ServiceSpec)) error {
	p.restarts = true
	for _, s := range p.Services {
		p.daemon.say("%s service %s", verb, s.Name)
		if err := p.change(ctx, s, change); err != nil {
			return fmt.Errorf("update service %s: %w", s.Name, err)
		}
	}
	return nil
}

func (p *Plan) editOne(ctx context.Context, s *Service, change func(*swarm.ServiceSpec)) error {
	if err := p.change(ctx, s, change); err != nil {
		return err
	}
	_, err := p.daemon.ServiceUpdate(ctx, s.ID, s.Before.Version, s.declared, swarm.ServiceUpdateOptions{}) // its deploy has shown the warnings
	return err
}

// change declares the present spec of a service, with a change.
func (p *Plan) change(ctx context.Context, s *Service, change func(*swarm.ServiceSpec)) error {
	now, _, err := p.daemon.ServiceInspectWithRaw(ctx, s.ID, swarm.ServiceInspectOptions{})
	if err != nil {
		return err
	}
	s.Before, s.declared = &now, now.Spec
	if !facts.IsScaledToZero(&now.Spec) { // a project from release 0.5.0 must not lose its volumes to this change
		if err := p.daemon.identify(ctx, &s.declared, &now); err != nil {
			return err
		}
	}
	change(&s.declared)
	s.forced = s.declared.TaskTemplate.ForceUpdate != now.Spec.TaskTemplate.ForceUpdate
	return nil
}
