// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"io"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
)

// withWarnings makes `stack deploy` print the warnings about a new service. By itself it prints only those about
// an update.
type withWarnings struct{ command.Cli }

// Client implements command.Cli.
func (w withWarnings) Client() client.APIClient { return warningClient{w.Cli.Client(), w.Err()} }

type warningClient struct {
	client.APIClient
	stderr io.Writer
}

// ServiceCreate implements client.ServiceAPIClient.
func (c warningClient) ServiceCreate(ctx context.Context, spec swarm.ServiceSpec, o swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
	created, err := c.APIClient.ServiceCreate(ctx, spec, o)
	for _, warning := range created.Warnings {
		printLine(c.stderr, "%s", warning)
	}
	return created, err
}
