// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"io"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/internal/fileline"
)

// Releases have these functions for docker's `stack deploy`, which satl no longer runs.

// ServiceCreate implements client.ServiceAPIClient.
func (c Client) ServiceCreate(ctx context.Context, spec swarm.ServiceSpec, o swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
	c.Complete(&spec)
	return c.APIClient.ServiceCreate(ctx, spec, o)
}

// ServiceUpdate implements client.ServiceAPIClient.
func (c Client) ServiceUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.ServiceSpec, o swarm.ServiceUpdateOptions) (swarm.ServiceUpdateResponse, error) {
	c.Complete(&spec)
	return c.APIClient.ServiceUpdate(ctx, id, v, spec, o)
}

// SecretCreate implements client.SecretAPIClient.
func (c Client) SecretCreate(ctx context.Context, spec swarm.SecretSpec) (swarm.SecretCreateResponse, error) {
	spec.Data = append(spec.Data, c.project.secrets[spec.Name]...)
	return c.APIClient.SecretCreate(ctx, spec)
}

// SecretUpdate implements client.SecretAPIClient.
func (c Client) SecretUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.SecretSpec) error {
	spec.Data = append(spec.Data, c.project.secrets[spec.Name]...)
	return c.APIClient.SecretUpdate(ctx, id, v, spec)
}

// ConfigCreate implements client.ConfigAPIClient.
func (c Client) ConfigCreate(ctx context.Context, spec swarm.ConfigSpec) (swarm.ConfigCreateResponse, error) {
	spec.Data = append(spec.Data, c.project.configs[spec.Name]...)
	return c.APIClient.ConfigCreate(ctx, spec)
}

// ConfigUpdate implements client.ConfigAPIClient.
func (c Client) ConfigUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.ConfigSpec) error {
	spec.Data = append(spec.Data, c.project.configs[spec.Name]...)
	return c.APIClient.ConfigUpdate(ctx, id, v, spec)
}

// StartsAfter returns the services that must be healthy before a service starts, directly or through others.
func (p *Project) StartsAfter(name string) []string {
	names := []string{name}
	for i := 0; i < len(names); i++ {
		for other, on := range p.model.Services[names[i]].DependsOn {
			if on.Condition == types.ServiceConditionHealthy && !slices.Contains(names, other) {
				names = append(names, other)
			}
		}
	}
	return names[1:]
}

// StackFile is StackFiles for one file.
func StackFile(name string, stdin io.Reader) ([]byte, error) {
	texts, err := StackFiles([]string{name}, stdin)
	return slices.Concat(texts...), err
}

// StackFiles returns files, or stdin for "-", as docker's `stack deploy` accepts them.
func StackFiles(names []string, stdin io.Reader) ([][]byte, error) {
	files, warnings, err := stackFiles(names, stdin, new(fileline.Files))
	if err != nil {
		return nil, err
	}
	warn(warnings)
	texts := make([][]byte, len(files))
	for i, file := range files {
		if texts[i], err = marshal(file); err != nil {
			return nil, err
		}
	}
	return texts, nil
}

// CheckFixedAddresses returns nil.
//
// Deprecated: services get their fixed addresses, and the daemon checks them.
func (p *Project) CheckFixedAddresses([]swarm.Service) error { return nil }
