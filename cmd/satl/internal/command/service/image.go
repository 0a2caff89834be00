// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"context"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
)

// pinServiceImages makes `service create` and `service update --image` choose the image as a deploy does. If a look-up
// fails, Docker's client sends only the tag, and nodes start whichever image they have for it.
func pinServiceImages(root *cobra.Command, docker *command.DockerCli) {
	for _, path := range []string{"service create", "service update"} {
		cmdtree.RunBefore(cmdtree.Find(root, path), func(cmd *cobra.Command, _ []string) error {
			if cmd.Name() == "update" && !cmd.Flags().Changed("image") {
				return nil
			}
			return docker.Apply(command.WithAPIClient(pinningClient{docker.Client(), docker}))
		})
	}
}

type pinningClient struct {
	client.APIClient
	docker command.Cli
}

// ServiceCreate implements client.ServiceAPIClient.
func (c pinningClient) ServiceCreate(ctx context.Context, spec swarm.ServiceSpec, o swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
	if err := c.pin(ctx, &spec, nil, o.EncodedRegistryAuth, o.QueryRegistry); err != nil {
		return swarm.ServiceCreateResponse{}, err
	}
	o.QueryRegistry = false
	return c.APIClient.ServiceCreate(ctx, spec, o)
}

// ServiceUpdate implements client.ServiceAPIClient.
func (c pinningClient) ServiceUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.ServiceSpec, o swarm.ServiceUpdateOptions) (swarm.ServiceUpdateResponse, error) {
	before, _, err := c.ServiceInspectWithRaw(ctx, id, swarm.ServiceInspectOptions{})
	if err != nil {
		return swarm.ServiceUpdateResponse{}, err
	}
	if err := c.pin(ctx, &spec, &before, o.EncodedRegistryAuth, o.QueryRegistry); err != nil {
		return swarm.ServiceUpdateResponse{}, err
	}
	o.QueryRegistry = false
	return c.APIClient.ServiceUpdate(ctx, id, v, spec, o)
}

func (c pinningClient) pin(ctx context.Context, spec *swarm.ServiceSpec, before *swarm.Service, auth string, query bool) error {
	change := deploy.ImageChange{Task: &spec.TaskTemplate, Before: before, Resolve: deploy.ResolveNever, Auth: auth, Login: apiclient.SavedLogin(c.docker)}
	if query {
		change.Resolve = deploy.ResolveAlways
	}
	return deployment.NewDaemon(c.docker).PinImage(ctx, change)
}
