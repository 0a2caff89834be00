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

// passChosen makes `service create` and `service update` tell the daemon which settings the user has chosen.
func passChosen(root *cobra.Command, docker *command.DockerCli) {
	for _, path := range []string{"service create", "service update"} {
		cmdtree.RunBefore(cmdtree.Find(root, path), func(cmd *cobra.Command, _ []string) error {
			return docker.Apply(command.WithAPIClient(withChosen{docker.Client(), cmd.Flags().Changed}))
		})
	}
}

type withChosen struct {
	client.APIClient
	given func(flag string) bool
}

// ServiceCreate removes the defaults that Docker fills in beside other flags for updates. The daemon would
// take them for the user's choice, and neither warn where they are risky nor derive its own.
func (c withChosen) ServiceCreate(ctx context.Context, spec swarm.ServiceSpec, o swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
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

// ServiceUpdate tells the daemon of the flags whose effect it cannot see in the spec.
func (c withChosen) ServiceUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.ServiceSpec, o swarm.ServiceUpdateOptions) (swarm.ServiceUpdateResponse, error) {
	if c.given("restart-condition") {
		facts.ChooseRestart(&spec)
	}
	if givesOneByOne(spec, c.given) {
		facts.StateOneByOne(&spec, true)
	}
	return c.APIClient.ServiceUpdate(ctx, id, v, spec, o)
}

// givesOneByOne reports whether a flag has set a parallelism of 1 in a spec.
func givesOneByOne(spec swarm.ServiceSpec, given func(flag string) bool) bool {
	isOne := func(c *swarm.UpdateConfig) bool { return c != nil && c.Parallelism == 1 }
	return given("update-parallelism") && isOne(spec.UpdateConfig) || given("rollback-parallelism") && isOne(spec.RollbackConfig)
}
