// SPDX-License-Identifier: BSD-2-Clause

package stack

import (
	"cmp"
	"context"
	"errors"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/deployment"
)

// NewRollback returns `rollback` for a stack or project.
func NewRollback(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{Use: "rollback [OPTIONS]", Short: "Return all services to an earlier release, without running a job"}
	back := deployment.StackRollback{Docker: docker}
	to := cmd.Flags().Uint64("to", 0, "Return to this release (default: the last earlier one that completed)")
	cmd.Flags().BoolVarP(&back.Detach, "detach", "d", false, "Do not wait for the services")
	cmd.Flags().Var(&back.Timeout, "wait-timeout", "Wait for at most this time (0s: no limit). The rollouts continue after that")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("to") && *to == 0 {
			return errors.New("invalid option 0 for flag --to: releases are numbered from 1")
		}
		if back.Detach && cmd.Flags().Changed("wait-timeout") {
			return errors.New("--wait-timeout cannot be combined with --detach")
		}
		back.Stack = args[0]
		err := back.Run(cmd.Context(), satl.RollbackStack{Release: *to})
		return cmp.Or(context.Cause(cmd.Context()), err)
	}
	return cmd
}
