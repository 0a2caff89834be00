// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/reason"
	"satld/internal/model/taskopts"
)

// WriteStep writes announced services for a leader that cannot carry out a deploy, and removes the orphans in the first step.
func (p *Plan) WriteStep(ctx context.Context, services []*Service) error {
	for _, s := range services {
		s.written = true
	}
	if p.restarts {
		return p.writeEach(ctx, services)
	}
	err := p.writeTogether(ctx, services)
	if errdefs.IsNotImplemented(err) {
		if p.atomic {
			return fmt.Errorf("no service was changed: --atomic needs satld 0.5.0 on all managers: %w", err)
		}
		err = p.writeEach(ctx, services)
	}
	p.orphans = nil
	return err
}

func (p *Plan) writeTogether(ctx context.Context, services []*Service) error {
	step := satl.DeployStack{Deploy: p.last.Deploy, File: p.path, Remove: p.orphanNames(), Missing: p.missing}
	for _, s := range services {
		step.Services = append(step.Services, satl.DeployedService{Spec: p.spec(s), RegistryAuth: s.auth})
	}
	for _, s := range p.Services {
		if !s.written {
			step.Later = append(step.Later, s.Name)
		} else if s.OneOff {
			step.OneOff = append(step.OneOff, s.Name)
		}
	}
	if err := p.send(ctx, step); err != nil {
		return err
	}
	for _, s := range services {
		s.ID = p.last.IDs[s.Name]
	}
	return nil
}

// writeEach writes a step through Docker's API, for satld before 0.5.0.
func (p *Plan) writeEach(ctx context.Context, services []*Service) error {
	for _, s := range p.orphans {
		if err := p.daemon.ServiceRemove(ctx, s.ID); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("remove service %s: %w", s.Spec.Name, err)
		}
	}
	for _, s := range services {
		if s.declared.TaskTemplate.ContainerSpec.Labels[taskopts.Label] != "" && !p.restarts {
			p.daemon.warn("service %s: keys such as shm_size and devices have no effect before satld 0.5.0", s.Name)
		}
		err := p.writeOne(ctx, s)
		for try := 1; try < attempts && p.overtaken(ctx, s, err); try++ {
			err = p.writeOne(ctx, s)
		}
		if err != nil {
			return fmt.Errorf("deploy service %s: %w", s.Name, err)
		}
	}
	return nil
}

// overtaken reports whether another deploy has caused the error of a write. It then renews the service's Before.
func (p *Plan) overtaken(ctx context.Context, s *Service, writeErr error) bool {
	if !errdefs.IsConflict(writeErr) && !reason.SequenceConflict.Caused(writeErr) {
		return false
	}
	now, _, err := p.daemon.ServiceInspectWithRaw(ctx, s.Name, swarm.ServiceInspectOptions{})
	if err != nil || now.Spec.Labels[convert.LabelNamespace] != p.name {
		return false
	}
	if s.Before != nil && now.Version == s.Before.Version {
		return false
	}
	s.ID, s.Before, s.forced = now.ID, &now, false // that deploy has retried it
	return true
}

func (p *Plan) writeOne(ctx context.Context, s *Service) error {
	d := p.daemon
	if s.Before == nil {
		created, err := d.ServiceCreate(ctx, p.spec(s), swarm.ServiceCreateOptions{EncodedRegistryAuth: s.auth})
		s.ID = created.ID
		d.printWarnings(created.Warnings)
		return err
	}
	updated, err := d.ServiceUpdate(ctx, s.ID, s.Before.Version, p.spec(s), swarm.ServiceUpdateOptions{EncodedRegistryAuth: s.auth})
	d.printWarnings(updated.Warnings)
	return err
}
