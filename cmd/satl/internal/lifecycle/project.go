// SPDX-License-Identifier: BSD-2-Clause

// Package lifecycle signals, stops and removes the services of a deployed Compose project, without its file.
//
// Rules: docs/reference/compose.md.
package lifecycle

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/model/depends"
)

// Project is a selection of a stack's services.
type Project struct {
	Daemon deploy.Daemon
	Name   string
	Has    func(key string) bool // selects services by their names in the file; nil selects all
}

// Only returns the selection of the named services, or p if there are no names.
func (p Project) Only(keys []string) Project {
	if len(keys) > 0 {
		p.Has = func(key string) bool { return slices.Contains(keys, key) }
	}
	return p
}

func (p Project) omits(s swarm.Service) bool { return p.Has != nil && !p.Has(deploy.Key(s.Spec)) }

func (p Project) allServices(ctx context.Context) ([]swarm.Service, error) {
	return p.Daemon.ServiceList(ctx, swarm.ServiceListOptions{Filters: deploy.Filter(p.Name)})
}

// Services returns the selected services.
func (p Project) Services(ctx context.Context) ([]swarm.Service, error) {
	all, err := p.allServices(ctx)
	return slices.DeleteFunc(all, p.omits), err
}

// Awaited returns the full names of the stack's services that a running deploy has yet to write.
func (p Project) Awaited(ctx context.Context) (names []string, _ error) {
	var status satl.Status
	err := p.Daemon.Call(ctx, http.MethodGet, "/status?service="+url.QueryEscape(p.Name), nil, &status)
	if errdefs.IsNotFound(err) { // the stack has no service
		return nil, nil
	}
	for _, stack := range status.Stacks {
		names = append(names, stack.Held...)
	}
	return names, err
}

func graphOf(stack string, services []swarm.Service) depends.Graph {
	labels := map[string]map[string]string{}
	for _, s := range services {
		labels[s.Spec.Name] = s.Spec.Labels
	}
	return depends.NewGraph(stack, labels)
}

// InStopOrder calls stop for groups of the selected services, clients before their dependencies. It lists the services
// again for each group, because a deploy may add some until the first change ends it.
func (p Project) InStopOrder(ctx context.Context, stop func(group []swarm.Service) error) error {
	done := map[string]bool{}
	for {
		all, err := p.allServices(ctx)
		if err != nil {
			return err
		}
		group := nextToStop(p.Name, all, func(s swarm.Service) bool { return p.omits(s) || done[s.Spec.Name] })
		if len(group) == 0 {
			return nil
		}
		for _, s := range group {
			done[s.Spec.Name] = true
		}
		if err := stop(group); err != nil {
			return err
		}
	}
}

// nextToStop returns the first group of the stop order. Skipped services still count for the order: an application may depend
// on its database only through a migration.
func nextToStop(stack string, all []swarm.Service, skip func(swarm.Service) bool) []swarm.Service {
	for _, names := range graphOf(stack, all).StopOrder() {
		group := slices.DeleteFunc(slices.Clone(all), func(s swarm.Service) bool { return skip(s) || !slices.Contains(names, s.Spec.Name) })
		if len(group) > 0 {
			return group
		}
	}
	return nil
}

// Remove removes the selected services in the stop order, and returns them when their tasks have ended.
func (p Project) Remove(ctx context.Context) (removed []swarm.Service, _ error) {
	removal := deploy.Removal{Daemon: p.Daemon, Stack: p.Name}
	err := p.InStopOrder(ctx, func(group []swarm.Service) error {
		if err := removal.Remove(ctx, group); err != nil {
			return err
		}
		removed = append(removed, group...)
		return p.AwaitEnded(ctx, TaskOf(group))
	})
	return removed, err
}

// HasResources reports whether the stack has a network, a secret or a config.
func (p Project) HasResources(ctx context.Context) (bool, error) {
	own := deploy.Filter(p.Name)
	if networks, err := p.Daemon.NetworkList(ctx, network.ListOptions{Filters: own}); err != nil || len(networks) > 0 {
		return err == nil, err
	}
	if secrets, err := p.Daemon.SecretList(ctx, swarm.SecretListOptions{Filters: own}); err != nil || len(secrets) > 0 {
		return err == nil, err
	}
	configs, err := p.Daemon.ConfigList(ctx, swarm.ConfigListOptions{Filters: own})
	return len(configs) > 0, err
}
