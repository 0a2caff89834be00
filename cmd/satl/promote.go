// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/internal/model/progress"
	"satld/internal/model/rolloutstate"
)

// newPromote returns `satl service promote`. addWaitTimeout makes it wait.
func newPromote(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "promote [OPTIONS] SERVICE [SERVICE...]",
		Short: "Continue updates that hold at their canaries",
		Long: `Continue updates that hold at their canaries (--update-canaries).

Each canary replaces the old task of its slot, and the other tasks are updated as usual.
To remove the canaries instead, use 'satl service rollback'.`,
		Args: cli.RequiresMinArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var errs []error
			for _, name := range args {
				errs = append(errs, promote(cmd.Context(), docker, name))
			}
			return errors.Join(errs...)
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
	if err := call(ctx, docker, http.MethodPost, objectPath("services", service.ID, "/promote"), nil, nil); err != nil {
		return err
	}
	if waiting, ok := docker.Client().(*notingClient); ok {
		waiting.services = append(waiting.services, changed{id: service.ID, name: service.Spec.Name, ref: service.Spec.Name})
	}
	fmt.Fprintln(docker.Out(), name)
	return nil
}

// reportHold reports whether the update of a service holds until its canaries are promoted, and if so
// prints how to go on.
func (w waiter) reportHold(ctx context.Context, name string) bool {
	service, _, err := w.client.ServiceInspectWithRaw(ctx, name, swarm.ServiceInspectOptions{})
	if err != nil || progress.PhaseOf(&service) != rolloutstate.AwaitingPromotion {
		return false
	}
	fmt.Fprintf(w.Err(), "service %s: %s\n", service.Spec.Name, printable(service.UpdateStatus.Message))
	return true
}
