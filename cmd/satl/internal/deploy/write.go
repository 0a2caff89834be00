// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/host/display"
)

func stackPath(stack, rest string) string { return "/stacks/" + url.PathEscape(stack) + rest }

// Releases returns the kept releases of a stack.
func (d Daemon) Releases(ctx context.Context, stack string) (releases []satl.Release, err error) {
	err = d.Call(ctx, http.MethodGet, stackPath(stack, "/releases"), nil, &releases)
	return releases, err
}

// Deploy returns the status of a deploy that the leader carries out.
func (d Daemon) Deploy(ctx context.Context, stack, id string) (status satl.DeployStatus, err error) {
	err = d.Call(ctx, http.MethodGet, stackPath(stack, "/deploys/"+url.PathEscape(id)), nil, &status)
	return status, err
}

// Announce prints what the deploy is going to write.
func (p *Plan) Announce(ctx context.Context) error {
	// Pulling images may have taken long.
	deployed, err := p.daemon.ServiceList(ctx, swarm.ServiceListOptions{Filters: Filter(p.name)})
	if err != nil {
		return err
	}
	for _, s := range p.orphans {
		p.daemon.say("Removing service %s", s.Spec.Name)
	}
	for _, s := range p.Services {
		s.ID, s.Before = "", nil
		if i := slices.IndexFunc(deployed, func(d swarm.Service) bool { return d.Spec.Name == s.Name }); i >= 0 {
			s.ID, s.Before = deployed[i].ID, &deployed[i]
		}
		if err := p.announce(ctx, s); err != nil {
			return fmt.Errorf("deploy service %s: %w", s.Name, err)
		}
	}
	p.printLasting()
	return nil
}

// Submit hands the whole deploy to the leader. It also sends unchanged services: the leader then retries what has
// failed. timeout counts only if the deploy is atomic.
func (p *Plan) Submit(ctx context.Context, timeout time.Duration) (satl.DeployStatus, error) {
	in := satl.StartDeploy{File: p.path, Remove: p.orphanNames(), Missing: p.missing, Atomic: p.atomic, Restart: p.restarts}
	if p.atomic {
		in.Timeout = timeout
	}
	for _, s := range p.Services {
		in.Services = append(in.Services, satl.DeployedService{Spec: p.spec(s), RegistryAuth: s.auth})
	}
	var out satl.DeployStarted
	if err := p.daemon.Call(ctx, http.MethodPost, stackPath(p.name, "/deploys"), &in, &out); err != nil {
		return satl.DeployStatus{}, err
	}
	for _, note := range out.Notes {
		p.daemon.warn("%s", note)
	}
	if !p.restarts { // else it has no release, and an earlier deploy has shown the warnings
		p.id = out.ID
		p.daemon.printWarnings(out.StackWarnings)
	}
	return out.DeployStatus, nil
}

// Conclude tells the daemon which services have failed. The error is errdefs.ErrConflict if another deploy has come since.
func (p *Plan) Conclude(ctx context.Context, failed []string) error {
	if p.id == "" {
		return nil
	}
	return p.daemon.Call(ctx, http.MethodPost, stackPath(p.name, "/deploy"), &satl.DeployStack{Deploy: p.id, Failed: failed}, nil)
}

// printWarnings prints the daemon's warnings and its descriptions of services.
func (d Daemon) printWarnings(from satl.StackWarnings) {
	stderr := display.Of(d.Err)
	for i, line := range from.Warnings {
		switch {
		case slices.Contains(from.Warnings[:i], line): // several services can cause the same one
		case i < len(from.WarningDetails):
			stderr.WarnWithAdvice(line, from.WarningDetails[i].Advice)
		default:
			stderr.Warn(line)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(from.Descriptions)) {
		d.say("Service %s: %s", name, from.Descriptions[name])
	}
}
