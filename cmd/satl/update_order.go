// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"
)

// leaveOrderUnset keeps `service create` from filling in the default order and failure action beside other flags for updates. The
// daemon would take them for the user's choice, and neither warn where they are risky nor apply the preset.
func leaveOrderUnset(root *cobra.Command, docker *command.DockerCli) {
	runBefore(find(root, "service create"), func(cmd *cobra.Command, _ []string) error {
		return docker.Apply(command.WithAPIClient(withoutOrder{docker.Client(), cmd.Flags().Changed}))
	})
}

type withoutOrder struct {
	client.APIClient
	given func(flag string) bool
}

// ServiceCreate implements client.ServiceAPIClient.
func (c withoutOrder) ServiceCreate(ctx context.Context, spec swarm.ServiceSpec, o swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
	if spec.UpdateConfig != nil && !c.given("update-order") {
		spec.UpdateConfig.Order = ""
	}
	if spec.UpdateConfig != nil && !c.given("update-failure-action") {
		spec.UpdateConfig.FailureAction = ""
	}
	if spec.RollbackConfig != nil && !c.given("rollback-order") {
		spec.RollbackConfig.Order = ""
	}
	return c.APIClient.ServiceCreate(ctx, spec, o)
}
