// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"context"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/labelflag"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
)

// The settings that satld may have chosen, by the flags and labels with which a user sets them.
var (
	settingsOfFlags = map[string]policy.Settings{
		"update-order":          policy.UpdateOrder,
		"update-failure-action": policy.FailureAction,
		"update-monitor":        policy.UpdateMonitor,
		"rollback-order":        policy.RollbackOrder,
		"rollback-monitor":      policy.RollbackMonitor,
		"restart-condition":     policy.RestartCondition,
	}
	settingsOfLabels = map[string]policy.Settings{
		labelflag.LabelEject:        policy.Eject,
		labelflag.LabelNameVIP:      policy.NameVIP,
		"satl.restart.max-delay":    policy.MaxDelay,
		"satl.health.inherit":       policy.Inherit,
		"satl.health.start-limit":   policy.StartLimit | policy.Recovery,
		"satl.health.replace-after": policy.ReplaceAfter,
		"satl.ready.start-limit":    policy.ReadyStartLimit,
	}
)

// markChosen makes what `service update` sets the user's. The daemon sees no change if satld has chosen the
// same value, and would still treat it as a guess. The label flags must have been translated by then.
func markChosen(root *cobra.Command, docker *command.DockerCli) {
	cmdtree.RunBefore(cmdtree.Find(root, "service update"), func(cmd *cobra.Command, _ []string) error {
		return docker.Apply(command.WithAPIClient(withChosen{docker.Client(), chosenBy(cmd), cmd.Flags().Changed}))
	})
}

func chosenBy(cmd *cobra.Command) (chosen policy.Settings) {
	for flag, settings := range settingsOfFlags {
		if cmd.Flags().Changed(flag) {
			chosen |= settings
		}
	}
	for _, flag := range []string{"label-add", "container-label-add"} {
		for _, label := range cmd.Flags().Lookup(flag).Value.(*opts.ListOpts).GetSlice() {
			name, _, _ := strings.Cut(label, "=")
			chosen |= settingsOfLabels[name]
		}
	}
	return chosen
}

type withChosen struct {
	client.APIClient
	chosen policy.Settings
	given  func(flag string) bool
}

// ServiceUpdate implements client.ServiceAPIClient.
func (c withChosen) ServiceUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.ServiceSpec, o swarm.ServiceUpdateOptions) (swarm.ServiceUpdateResponse, error) {
	facts.Choose(&spec, c.chosen)
	if givesOneByOne(spec, c.given) {
		facts.StateOneByOne(&spec, true)
	}
	return c.APIClient.ServiceUpdate(ctx, id, v, spec, o)
}
