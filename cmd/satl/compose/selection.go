// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	stacktypes "github.com/docker/cli/cli/compose/types"

	"satld/internal/model/depends"
)

// Selects reports whether a service is among those that were loaded, and not only in the files.
func (p *Project) Selects(name string) bool {
	return slices.ContainsFunc(p.Stack.Services, func(s stacktypes.ServiceConfig) bool { return s.Name == name })
}

// Only returns the project with some of its services, whose specs stay the same. The others are like those of an inactive profile.
func (p *Project) Only(keep func(service string) bool) *Project {
	part, stack, model := *p, *p.Stack, *p.model
	part.Stack, part.model = &stack, &model
	stack.Services = slices.DeleteFunc(slices.Clone(stack.Services), func(s stacktypes.ServiceConfig) bool { return !keep(s.Name) })
	model.Services, model.DisabledServices = types.Services{}, p.model.AllServices()
	for name, s := range p.model.Services {
		if !keep(name) {
			continue
		}
		s.DependsOn = maps.Clone(s.DependsOn)
		maps.DeleteFunc(s.DependsOn, func(other string, _ types.ServiceDependency) bool { return !keep(other) })
		model.Services[name] = s
		delete(model.DisabledServices, name)
	}
	return &part
}

// InStartOrder returns the services, each after its dependencies.
func (p *Project) InStartOrder() (services []stacktypes.ServiceConfig) {
	byName, labels := map[string]stacktypes.ServiceConfig{}, map[string]map[string]string{}
	for _, s := range p.Stack.Services {
		name := p.Name + "_" + s.Name
		byName[name], labels[name] = s, s.Deploy.Labels
	}
	for _, name := range depends.NewGraph(p.Name, labels).StartOrder() {
		services = append(services, byName[name])
	}
	return services
}

// MountedVolumes returns the file's name for the named volume of each mount.
func (p *Project) MountedVolumes() (names []string) {
	for _, s := range p.Stack.Services {
		for _, m := range s.Volumes {
			if m.Type == types.VolumeTypeVolume && m.Source != "" {
				names = append(names, m.Source)
			}
		}
	}
	return names
}

// LoadService is Load for one service. It also accepts a file that is only valid as a stack, which has no dependencies to load.
func (s *Source) LoadService(ctx context.Context, name string) (*Project, error) {
	p, err := s.Load(ctx, []string{name})
	if err == nil {
		return p, nil
	}
	if whole, wholeErr := s.Load(ctx, nil); wholeErr == nil && whole.Invalid != nil && whole.Selects(name) {
		return whole.Only(func(service string) bool { return service == name }), nil
	}
	return nil, err
}

// DoNotAwait takes some services out of the others' depends.LabelAfter. That replaces no task.
func (p *Project) DoNotAwait(absent func(service string) bool) {
	for _, s := range p.Stack.Services {
		names := list(s.Deploy.Labels[depends.LabelAfter])
		if !slices.ContainsFunc(names, absent) {
			continue
		}
		delete(s.Deploy.Labels, depends.LabelAfter)
		if names = slices.DeleteFunc(names, absent); len(names) > 0 {
			s.Deploy.Labels[depends.LabelAfter] = strings.Join(names, ",")
		}
	}
}
