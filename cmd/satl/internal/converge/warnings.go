// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"context"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/internal/host/display"
)

// warningClient prints the warnings about a service, which docker's commands would print like progress.
type warningClient struct {
	client.APIClient
	stderr display.Stream
}

// ServiceCreate implements client.ServiceAPIClient.
func (c warningClient) ServiceCreate(ctx context.Context, spec swarm.ServiceSpec, o swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
	created, err := c.APIClient.ServiceCreate(ctx, spec, o)
	c.take(&created.Warnings)
	return created, err
}

// ServiceUpdate implements client.ServiceAPIClient.
func (c warningClient) ServiceUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.ServiceSpec, o swarm.ServiceUpdateOptions) (swarm.ServiceUpdateResponse, error) {
	updated, err := c.APIClient.ServiceUpdate(ctx, id, v, spec, o)
	c.take(&updated.Warnings)
	return updated, err
}

func (c warningClient) take(warnings *[]string) {
	for _, text := range *warnings {
		c.stderr.Warn(text)
	}
	*warnings = nil
}
