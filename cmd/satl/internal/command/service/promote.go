// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"context"
	"net/http"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/converge"
	"satld/cmd/satl/internal/output"
)

// newPromote returns `satl service promote`. converge.AddWaitTimeout makes it wait.
func newPromote(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "promote [OPTIONS] SERVICE [SERVICE...]",
		Short: "Continue updates that hold at their canaries",
		Long: `Continue updates that hold at their canaries (--update-canaries).

Each canary replaces the old task of its slot, and the other tasks are updated as usual.
To remove the canaries instead, use 'satl service rollback'.`,
		Args: cli.RequiresMinArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return output.ForEachName(docker.Out(), args, func(name string) error { return promote(cmd.Context(), docker, name) })
		},
	}
	cmd.Flags().BoolP("detach", "d", false, "Exit immediately instead of waiting for the service to converge")
	cmd.Flags().BoolP("quiet", "q", false, "Suppress progress output")
	return cmd
}

func promote(ctx context.Context, docker command.Cli, name string) error {
	service, _, err := docker.Client().ServiceInspectWithRaw(ctx, name, swarm.ServiceInspectOptions{})
	if err != nil {
		return err
	}
	if err := apiclient.Call(ctx, docker, http.MethodPost, apiclient.ObjectPath("services", service.ID, "/promote"), nil, nil); err != nil {
		return err
	}
	if waiting, ok := docker.Client().(*converge.NotingClient); ok {
		waiting.NoteUpdate(service.ID, service.Spec.Name)
	}
	return nil
}
