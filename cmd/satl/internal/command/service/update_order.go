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

// leaveOrderUnset keeps `service create` from filling in Docker's defaults beside other flags for updates. The
// daemon would take them for the user's choice, and neither warn where they are risky nor derive its own.
func leaveOrderUnset(root *cobra.Command, docker *command.DockerCli) {
	cmdtree.RunBefore(cmdtree.Find(root, "service create"), func(cmd *cobra.Command, _ []string) error {
		return docker.Apply(command.WithAPIClient(withoutOrder{docker.Client(), cmd.Flags().Changed}))
	})
}

type withoutOrder struct {
	client.APIClient
	given func(flag string) bool
}

// ServiceCreate implements client.ServiceAPIClient.
func (c withoutOrder) ServiceCreate(ctx context.Context, spec swarm.ServiceSpec, o swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
	for kind, config := range map[string]*swarm.UpdateConfig{"update": spec.UpdateConfig, "rollback": spec.RollbackConfig} {
		if config == nil {
			continue
		}
		if !c.given(kind + "-order") {
			config.Order = ""
		}
		if !c.given(kind + "-failure-action") {
			config.FailureAction = ""
		}
		if !c.given(kind + "-monitor") {
			config.Monitor = 0
		}
	}
	facts.StateOneByOne(&spec, givesOneByOne(spec, c.given))
	return c.APIClient.ServiceCreate(ctx, spec, o)
}

// givesOneByOne reports whether a flag has set a parallelism of 1 in a spec.
func givesOneByOne(spec swarm.ServiceSpec, given func(flag string) bool) bool {
	isOne := func(c *swarm.UpdateConfig) bool { return c != nil && c.Parallelism == 1 }
	return given("update-parallelism") && isOne(spec.UpdateConfig) || given("rollback-parallelism") && isOne(spec.RollbackConfig)
}
