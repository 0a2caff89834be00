// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"context"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/internal/model/facts"
)

// markChosen tells the daemon of the flags of `service update` whose effect it cannot see in the spec.
func markChosen(root *cobra.Command, docker *command.DockerCli) {
	cmdtree.RunBefore(cmdtree.Find(root, "service update"), func(cmd *cobra.Command, _ []string) error {
		return docker.Apply(command.WithAPIClient(withChosen{docker.Client(), cmd.Flags().Changed}))
	})
}

type withChosen struct {
	client.APIClient
	given func(flag string) bool
}

// ServiceUpdate implements client.ServiceAPIClient.
func (c withChosen) ServiceUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.ServiceSpec, o swarm.ServiceUpdateOptions) (swarm.ServiceUpdateResponse, error) {
	if c.given("restart-condition") {
		facts.ChooseRestart(&spec)
	}
	if givesOneByOne(spec, c.given) {
		facts.StateOneByOne(&spec, true)
	}
	return c.APIClient.ServiceUpdate(ctx, id, v, spec, o)
}
